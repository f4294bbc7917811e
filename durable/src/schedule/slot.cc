#include "schedule/slot.h"

#include <algorithm>
#include <utility>

#include "delivery/retry.h"

namespace quern::schedule {

void Slot::Restore(Entry entry) {
  definition = std::move(entry.definition);
  next = WallTimeOf(entry.next);
  paused = entry.paused;
  call = entry.call;
  was_set_late = entry.was_set_late.value_or(false);
  owed = std::move(entry.owed);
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
  entry.call = call;
  if (was_set_late) entry.was_set_late = true;
  if (blame.since != kNoTick) entry.refused_since = Nanoseconds(blame.since);
  if (rewound_from != kNoTick) entry.rewound_from = Nanoseconds(rewound_from);
  return entry;
}

WallTime Slot::DueAt(WallTime now) const {
  if (is_replaced()) return WallTimeOf(owed.front().until);
  if (!owed.empty() || definition.missed == MissedTicks::kDeliverAll) return oldest();
  return rule->Latest(next, now);
}

void Slot::PassSent() {
  if (owed.empty()) {
    next = rule->FirstAfter(next, sent);
    return;
  }
  OwedTicks& run = owed.front();
  if (!is_replaced()) run.first = Nanoseconds(rule->FirstAfter(oldest(), sent));
  if (is_replaced() || run.first > run.until) owed.erase(owed.begin());
}

void Slot::KeepDueTicks(WallTime now) {
  if (definition.missed != MissedTicks::kDeliverAll || next > now) return;
  if (owed.size() < kOwedPausesMax) owed.push_back({Nanoseconds(next)});
  owed.back().until = Nanoseconds(now);
  next = rule->FirstAfter(next, now);
}

bool Slot::Rewind(WallTime now) {
  if (!rule.ok() || paused || next <= now || next == kNoTick) return false;
  const WallTime before = std::exchange(next, rule->Nearest(next));
  if (const auto passed = rule->PassedEarly(next, now)) {
    next = passed->first;
    rewound_from = passed->last;
  }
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
