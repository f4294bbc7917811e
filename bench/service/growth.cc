// How the cost of a save grows with what the grain has stored. One caller waits for each reply.

#include <algorithm>
#include <map>
#include <random>

#include "must.h"
#include "nodes.h"
#include "quern/bench/print_run.h"
#include "quern/quern.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/stored_map.h"

namespace quern::bench {
namespace growth {

struct Add {};
struct Fill {
  int64_t entries = 0;
};
struct Api : Protocol<int64_t(Add), void(Fill)> {
  static constexpr std::string_view kKind = "plain";
};
struct Data {
  int64_t sum = 0;
  std::map<int64_t, std::string> items;
};

// Returns about 40 random digits.
std::string Digits(std::mt19937_64& random) { return absl::StrCat(random(), random()); }

struct Plain : Grain<Api> {
  StatusOr<int64_t> On(const Add&) {
    return data.Update([](Data& changed) { return ++changed.sum; });
  }
  Status On(const Fill& fill) {
    for (int64_t i = 0; i < fill.entries; ++i)
      data->items.emplace(std::ssize(data->items), Digits(random));
    return data.Save();
  }
  std::mt19937_64 random;
  State<Data> data{this};
};

struct Mapped : Grain<Api> {
  StatusOr<int64_t> On(const Add&) {
    return data.Update([&](Data& changed) {
      items.Set(random() % items.size(), Digits(random));
      return ++changed.sum;
    });
  }
  Status On(const Fill& fill) {
    for (int64_t i = 0; i < fill.entries; ++i) items.Set(items.size(), Digits(random));
    return data.Save();
  }
  std::mt19937_64 random;
  State<Data> data{this};
  StoredMap<uint64_t, std::string> items{this, "items"};
};

// The calls to one grain, and the time that they have taken.
struct Tally {
  // Returns the reply.
  int64_t Call(const Ref<Api>& grain) {
    const Time began = SystemClock().Now();
    const int64_t sum = Must(grain.Ask(Add{}, kCallTimeout));
    took += SystemClock().Now() - began;
    ++calls;
    return sum;
  }
  double rate() const {
    return static_cast<double>(calls) / std::chrono::duration<double>(took).count();
  }

  int64_t calls = 0;
  Duration took = {};
};

// The full grain and an empty one take turns, so that both meet the same changes of the disk's speed.
void CompareWithEmpty(const Trial& trial, const std::string& kind) {
  constexpr int kEntriesPerSave = 10'000;
  constexpr int kCallsPerTurn = 50;
  Nodes nodes(trial, {.kinds = {KindOf<Plain>(), KindOf<Mapped>({.kind = "mapped"})}});
  const auto full_grain = nodes.of(0).system().Grain<Api>("full", kind);
  const auto empty_grain = nodes.of(0).Grain<Api>("empty");
  for (int left = trial.size; left > 0; left -= kEntriesPerSave)
    Must(full_grain.Ask(Fill{std::min(left, kEntriesPerSave)}, kCallTimeout));
  Must(empty_grain.Ask(Fill{}, kCallTimeout));

  const auto take_turn = [](Tally& tally, const Ref<Api>& grain) {
    int64_t sum = 0;
    for (int i = 0; i < kCallsPerTurn; ++i) sum = tally.Call(grain);
    MustBalance("the sum", sum, tally.calls);
  };
  Tally full;
  Tally empty;
  nodes.InActors(1, [&](int) {
    while (full.took + empty.took < trial.length) {
      take_turn(full, full_grain);
      take_turn(empty, empty_grain);
    }
  });
  PrintRun(kind, {{"rate", full.rate()}, {"empty", empty.rate()}});
}

}  // namespace growth

void ManyKeys(const Trial& trial) {
  Nodes nodes(trial, {.kinds = {KindOf<growth::Plain>({.keep_replies = std::chrono::hours(24)})}});
  const auto grain = nodes.of(0).Grain<growth::Api>("keyed");
  Must(grain.Ask(growth::Fill{}, kCallTimeout));
  const auto call = [&](growth::Tally& tally, int number) {
    const std::string text = std::to_string(number);
    const HeaderScope key({{kIdempotencyKeyHeader, text}});
    MustBalance("the reply to key " + text, tally.Call(grain), number + 1);
  };

  const int window = std::max(trial.size / 100, 1);
  growth::Tally first;
  growth::Tally others;
  growth::Tally last;
  nodes.InActors(1, [&](int) {
    for (int i = 0; i < trial.size; ++i)
      call(i < window ? first : i < trial.size - window ? others : last, i);
    for (int i = 0; i < trial.size; i += window) call(others, i);  // a retry gets the first reply
  });
  PrintRun("keys", {{"first", first.rate()}, {"last", last.rate()}});
}

void LargeState(const Trial& trial) { growth::CompareWithEmpty(trial, "plain"); }

void LargeMap(const Trial& trial) { growth::CompareWithEmpty(trial, "mapped"); }

}  // namespace quern::bench
