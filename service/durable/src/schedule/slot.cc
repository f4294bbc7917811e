#include "schedule/slot.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "delivery/retry.h"

namespace quern::schedule {
namespace {

// Each long gap between two ticks begins a run. Beyond so many, the two closest ones are joined.
constexpr size_t kTickRunsMax = 8;

}  // namespace

void Slot::Restore(Entry entry) {
  definition = std::move(entry.definition);
  next = WallTimeOf(entry.next);
  paused = entry.paused;
  call = entry.call;
  set_at = entry.set_at;
  was_set_late = entry.was_set_late.value_or(false);
  owed = std::move(entry.owed);
  passed = std::move(entry.passed);
  std::erase_if(passed, [](const TickRun& run) { return run.first <= 0 || run.last < run.first; });
  std::erase_if(owed, [](const OwedTicks& run) { return run.first <= 0 || run.until < run.first; });
  if (entry.parks.has_value()) {
    sent = WallTimeOf(*entry.parks);
    blame = {.to_park = delivery::ParkedByPredecessor(), .may_be_parked = true};
  }
  if (entry.rewound_from > 0) rewound_from = WallTimeOf(*entry.rewound_from);
  if (entry.refused_since > 0) blame.since = WallTimeOf(*entry.refused_since);
}

Entry Slot::ToEntry(const ScheduleId& id) const {
  Entry entry{id, definition, Nanoseconds(next), paused};
  if (!blame.to_park.ok()) entry.parks = Nanoseconds(sent);
  entry.owed = owed;
  entry.passed = passed;
  entry.call = call;
  entry.set_at = set_at;
  if (was_set_late) entry.was_set_late = true;
  if (blame.since != kNoTick) entry.refused_since = Nanoseconds(blame.since);
  if (rewound_from != kNoTick) entry.rewound_from = Nanoseconds(rewound_from);
  return entry;
}

WallTime Slot::DueAt(WallTime now) const {
  if (is_replaced()) return WallTimeOf(owed.front().until);
  if (!owed.empty()) return oldest();
  // A delay that has begun anew may have had its tick, without a confirmation.
  if (!rule->repeats()) return rewound_from == kNoTick ? next : rule->After(rewound_from);
  if (definition.missed == MissedTicks::kDeliverAll) return next;
  WallTime latest = rule->Latest(next, now);
  for (auto run = passed.rbegin(); run != passed.rend(); ++run) {
    const WallTime first = WallTimeOf(run->first);
    if (next < first && first <= latest && latest <= WallTimeOf(run->last))
      latest = rule->Latest(next, first - Duration(1));
  }
  return latest;
}

void Slot::PassSent() {
  if (!is_replaced() && rule->repeats()) NotePassed(sent);
  if (owed.empty()) {
    next = SkipPassed(rule->FirstAfter(next, sent));
    return;
  }
  OwedTicks& run = owed.front();
  if (!is_replaced()) run.first = Nanoseconds(SkipPassed(rule->FirstAfter(oldest(), sent)));
  if (is_replaced() || run.first > run.until) owed.erase(owed.begin());
}

WallTime Slot::SkipPassed(WallTime tick) const {
  for (const TickRun& run : passed) {
    if (tick >= WallTimeOf(run.first)) tick = rule->FirstAfter(tick, WallTimeOf(run.last));
  }
  return tick;
}

// A gap that is shorter than any step that Rewind() follows belongs to its run.
void Slot::NotePassed(WallTime tick) {
  const int64_t due = Nanoseconds(tick);
  const auto run = std::ranges::upper_bound(passed, due, {}, &TickRun::first);
  if (run != passed.begin()) {
    int64_t& last = std::prev(run)->last;
    if (tick <= WallTimeAfter(rule->After(WallTimeOf(last)), kScheduleStepBackMin)) {
      last = std::max(last, due);
      return;
    }
  }
  passed.insert(run, {due, due});
  if (passed.size() <= kTickRunsMax) return;
  // The ticks of a gap that lies ahead are still to be sent.
  const auto cost = [&](size_t i) {
    return std::pair(passed[i].first > due, passed[i].first - passed[i - 1].last);
  };
  size_t later = 1;
  for (size_t i = 2; i < passed.size(); ++i) later = cost(i) < cost(later) ? i : later;
  passed[later - 1].last = passed[later].last;
  passed.erase(passed.begin() + static_cast<ptrdiff_t>(later));
}

void Slot::KeepDueTicks(WallTime now) {
  if (definition.missed != MissedTicks::kDeliverAll || next > now) return;
  if (owed.size() < kOwedPausesMax) owed.push_back({Nanoseconds(next)});
  owed.back().until = Nanoseconds(now);
  next = rule->FirstAfter(next, now);
}

bool Slot::Rewind(WallTime now) {
  if (!rule.ok() || paused || next == kNoTick) return false;
  const WallTime before = next;
  if (next > now) next = rule->Nearest(next);
  const auto early = next > now ? rule->PassedEarly(next, now) : std::nullopt;
  if (early.has_value() && SkipPassed(early->first) < next) {
    next = early->first;
    // The first beginning of a delay identifies its tick.
    if (rule->repeats() || rewound_from == kNoTick) rewound_from = early->last;
  }
  next = SkipPassed(next);
  return next != before;
}

// A schedule that has caught up tick by tick just continues.
bool Slot::UndoRewind(WallTime now) {
  if (now < rewound_from) return false;
  const WallTime last = std::exchange(rewound_from, kNoTick);
  if (next >= last) return false;
  next = rule->After(last);
  return true;
}

void Slot::NoteFailure(const Status& error, WallTime now) {
  if (!blame.to_park.ok()) {
    last_error = delivery::Prefixed("park its tick", error);
    blame.may_be_parked = delivery::MayBeParked(blame.may_be_parked, error);
    if (!blame.may_be_parked) blame.to_park = absl::OkStatus();
    return;
  }
  last_error = error;
  if (!present().park_after.has_value() || delivery::MayPass(error)) return;
  blame.since = std::min(blame.since, now);
  if (now - blame.since >= Duration(*present().park_after)) blame.to_park = error;
}

void Slot::ForgetFailures() {
  failures = 0;
  blame = {};
  last_error = absl::OkStatus();
}

}  // namespace quern::schedule
