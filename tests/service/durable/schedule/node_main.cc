// A node for tests/integration/schedules_test.py. It takes its options from the environment, and answers
// each line of its input with one line.
//
//   set N      sets a schedule for each of N diaries
//   ticks N    says how many ticks each of them has at least, and whether they are complete
//   sell N     begins twice N sales, spread over the tills, and answers while most are under way
//   booked     says how many sales the book has, and whether each till's are complete
//   sold       says how many sales the tills have saved
//   entries    says how many schedules and wake-up entries this node holds, once all shards run
//   fill N     sets N reminders that are due in a day, and says how long that took
//   burst N    sets N reminders that are all due in 30 s, and says when that is
//   confirmed  says how many ticks this node has seen confirmed
//   count      says how many schedules there are, and how long the listing took

#include <algorithm>
#include <atomic>
#include <chrono>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

#include "grains.h"
#include "quern/cluster_node.h"
#include "quern/runtime/metrics.h"

namespace quern::schedule_test {
namespace {

using namespace std::chrono_literals;

constexpr int kTills = 20;
constexpr Duration kPeriod = 200ms;

std::string Set(System& system, int diaries) {
  for (int i = 0; i < diaries; ++i) {
    const Status set = SetSchedule(system.Grain<DiaryApi>(std::to_string(i)), "job",
                                   When::Every(kPeriod), {.missed = MissedTicks::kDeliverAll});
    if (!set.ok()) return set.ToString();
  }
  return "done";
}

std::string Ticks(System& system, int diaries) {
  size_t least = SIZE_MAX;
  for (int i = 0; i < diaries; ++i) {
    StatusOr<Dues> dues = system.Grain<DiaryApi>(std::to_string(i)).Ask(GetDues{});
    if (!dues.ok()) return dues.status().ToString();
    const std::vector<WallTime>& job = (*dues)["job"];
    for (size_t n = 1; n < job.size(); ++n) {
      if (job[n] - job[n - 1] != kPeriod) return "broken";
    }
    least = std::min(least, job.size());
  }
  return std::to_string(least);
}

std::string SellSome(System& system, int sales) {
  std::vector<Pending<int64_t>> asks;
  asks.reserve(sales);
  for (int i = 0; i < sales; ++i) {
    const auto till = system.Grain<TillApi>(std::to_string(i % kTills));
    asks.push_back(till.AskAsync(Sell{}, 1min));
  }
  const Status some = asks[sales / 4].Await().status();
  for (int i = 0; i < sales; ++i) system.Grain<TillApi>(std::to_string(i % kTills)).Tell(Sell{});
  return some.ok() ? "done" : some.ToString();
}

std::string Booked(System& system) {
  const StatusOr<Sales> sales = system.Grain<BookApi>("main").Ask(GetSales{});
  if (!sales.ok()) return sales.status().ToString();
  size_t sum = 0;
  for (const auto& [till, numbers] : *sales) {
    if (numbers != UpTo(std::ssize(numbers))) return "broken";
    sum += numbers.size();
  }
  return std::to_string(sum);
}

std::string SoldByTills(System& system) {
  int64_t sum = 0;
  for (int i = 0; i < kTills; ++i) {
    const StatusOr<int64_t> count = system.Grain<TillApi>(std::to_string(i)).Ask(GetCount{});
    if (!count.ok()) return count.status().ToString();
    sum += *count;
  }
  return std::to_string(sum);
}

std::string Fill(System& system, int count, const When& when) {
  const Time start = system.clock().Now();
  const std::string prefix = std::to_string(start.time_since_epoch() / 1ms) + "-";
  std::atomic<int> next{0};
  std::atomic<int> failed{0};
  std::vector<std::jthread> callers(32);
  for (std::jthread& caller : callers) {
    caller = std::jthread([&] {
      for (int i = next++; i < count; i = next++) {
        const auto diary = system.Grain<DiaryApi>(prefix + std::to_string(i));
        if (!SetSchedule(diary, "expire", when).ok()) ++failed;
      }
    });
  }
  callers.clear();
  return std::to_string((system.clock().Now() - start) / 1ms) + " ms, failed " +
         std::to_string(failed);
}

std::string Burst(System& system, int count) {
  const WallTime due = system.clock().WallNow() + 30s;
  Fill(system, count, When::At(due));
  return std::to_string(due.time_since_epoch() / 1ms);
}

std::string Count(System& system) {
  const Time start = system.clock().Now();
  int count = 0;
  const Status listed = ForEachSchedule(system, [&](const ScheduleInfo&) { return ++count > 0; });
  if (!listed.ok()) return listed.ToString();
  return std::to_string(count) + " in " + std::to_string((system.clock().Now() - start) / 1ms) +
         " ms";
}

std::string Metric(System& system, std::string_view name) {
  return std::to_string(static_cast<int64_t>(system.Metrics().Value(name)));
}

std::string Entries(System& system) {
  const Status listed = ForEachSchedule(system, [](const ScheduleInfo&) { return true; });
  return listed.ok() ? Metric(system, metric_names::kSchedules) : listed.ToString();
}

std::string Answer(System& system, const std::string& command, int number) {
  if (command == "set") return Set(system, number);
  if (command == "ticks") return Ticks(system, number);
  if (command == "sell") return SellSome(system, number);
  if (command == "booked") return Booked(system);
  if (command == "sold") return SoldByTills(system);
  if (command == "entries") return Entries(system);
  if (command == "fill") return Fill(system, number, When::After(24h));
  if (command == "burst") return Burst(system, number);
  if (command == "confirmed") return Metric(system, metric_names::kTicksConfirmed);
  return command == "count" ? Count(system) : "unknown command";
}

int Main() {
  auto node = ClusterNode::Start(
      {.cluster = "schedules",
       .kinds = {SchedulesKind(), KindOf<Diary>(), KindOf<Book>(), KindOf<Till>()}});
  std::cout << "started: " << node.status() << std::endl;
  if (!node.ok()) return 1;
  System& system = (*node)->system();
  for (std::string command; std::cin >> command;) {
    int number = 0;
    if (std::cin.peek() == ' ') std::cin >> number;
    std::cout << "answer: " + Answer(system, command, number) + "\n" << std::flush;
  }
  return 0;
}

}  // namespace
}  // namespace quern::schedule_test

int main() { return quern::schedule_test::Main(); }
