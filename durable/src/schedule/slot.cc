#include "schedule/slot.h"

#include <algorithm>
#include <utility>

#include "delivery/retry.h"

namespace quern::schedule {

void Slot::Restore(Entry entry) {
  definition = std::move(entry.definition);
  next = WallTimeOf(entry.next);
  paused = entry.paused;
  if (entry.parks.has_value()) {
    sent = WallTimeOf(*entry.parks);
    blame = {.to_park = delivery::ParkedByPredecessor(), .may_be_parked = true};
  }
}

Entry Slot::ToEntry(const ScheduleId& id) const {
  Entry entry{id, definition, Nanoseconds(next), paused};
  if (!blame.to_park.ok()) entry.parks = Nanoseconds(sent);
  return entry;
}

void Slot::NoteFailure(const Status& error, Time now) {
  if (!blame.to_park.ok()) {
    last_error = delivery::Prefixed("park its tick", error);
    blame.may_be_parked = delivery::MayBeParked(blame.may_be_parked, error);
    if (!blame.may_be_parked) blame.to_park = absl::OkStatus();
    return;
  }
  last_error = error;
  if (!definition.park_after.has_value() || delivery::MayPass(error)) return;
  blame.since = std::min(blame.since, now);
  if (now - blame.since >= Duration(*definition.park_after)) blame.to_park = error;
}

}  // namespace quern::schedule
