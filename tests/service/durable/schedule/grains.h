// The grains that the tests of schedules and outboxes share.

#ifndef QUERN_TESTS_CHANNEL_SCHEDULE_GRAINS_H_
#define QUERN_TESTS_CHANNEL_SCHEDULE_GRAINS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "quern/outbox.h"
#include "quern/quern.h"
#include "quern/schedules.h"

namespace quern::schedule_test {

// A diary stores the due times of its ticks, by name.
using Dues = std::map<std::string, std::vector<WallTime>>;
struct GetDues {};
struct DiaryApi : Protocol<void(ScheduleTick), Dues(GetDues)> {
  static constexpr std::string_view kKind = "diary";
};
struct DiaryData {
  Dues dues;
  Marks marks;
};
struct Diary : Grain<DiaryApi> {
  Status On(const ScheduleTick& tick) {
    Status applied =
        tick.ApplyOnce(data->marks, [&] { data->dues[tick.name].push_back(tick.due); });
    return applied.ok() ? data.Save() : applied;
  }
  Dues On(const GetDues&) { return data->dues; }

  State<DiaryData> data{this};
};

// A till numbers its sales, and announces each to some books.
struct Sold {
  std::string till;
  int64_t number = 0;
  std::string padding = {};
};
using Sales = std::map<std::string, std::vector<int64_t>>;  // by till
struct GetSales {};
struct BookApi : Protocol<Confirmation(Batch<Sold>), Sales(GetSales)> {
  static constexpr std::string_view kKind = "book";
};
struct BookData {
  Sales sales;
  Marks marks;
};
struct Book : Grain<BookApi> {
  StatusOr<Confirmation> On(const Batch<Sold>& batch) {
    const auto add = [&](const Sold& sold) { data->sales[sold.till].push_back(sold.number); };
    return data.SaveThen(data->marks.Apply(batch, add));
  }
  Sales On(const GetSales&) { return data->sales; }

  State<BookData> data{this};
};

struct Sell {
  std::vector<std::string> books = {"main"};
  uint32_t padding = 0;
};
struct GetCount {};
struct TillApi : Protocol<int64_t(Sell), int64_t(GetCount)> {
  static constexpr std::string_view kKind = "till";
};
struct Till : Grain<TillApi> {
  StatusOr<int64_t> On(const Sell& sell, Context& context) {
    const int64_t number = ++*count;
    for (const std::string& book : sell.books) {
      count.Send(context.Grain<BookApi>(book), Sold{key(), number, std::string(sell.padding, 'x')});
    }
    return count.SaveThen(number);
  }
  int64_t On(const GetCount&) { return *count; }

  StateWithOutbox<int64_t, Sold> count{this};
};

// Returns 1 to `last`.
inline std::vector<int64_t> UpTo(int64_t last) {
  std::vector<int64_t> numbers;
  for (int64_t number = 1; number <= last; ++number) numbers.push_back(number);
  return numbers;
}

}  // namespace quern::schedule_test

#endif  // QUERN_TESTS_CHANNEL_SCHEDULE_GRAINS_H_
