// A grain with waiting work is woken in one of two ways.
//
// A store with rows keeps a wake-up in the grain's own commit, and a WakeUpPoller reads it.
//
// Otherwise the grain has a wake-up entry, which is a schedule without a name. It sends WakeState every
// kOutboxWakeEvery, and ends when the grain answers true to one that was sent after the last call of
// SetWakeUp(). It cannot be cancelled: a late cancellation could delete the entry of a later save.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_H_
#define QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_H_

#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::schedule {

// Returns OK if a shard has ever answered this System, and otherwise the result of asking one. Suspends; no
// further handler of the caller begins.
//   NOT_FOUND  No node hosts schedules.
Status ContactShards(System& system);

// Reports the wall time to the first shard, unless that was done within kClockReportEvery. Call it before a save
// with a wake-up in its commit. Never suspends.
void ReportClock(System& system);

// Stores the entry. Fails as SetSchedule() does. Suspends; no further handler of the caller begins.
Status SetWakeUp(System& system, const GrainId& grain);

// Prepares the first save with work. `in_commit` says that the save has a wake-up. Returns true if that
// suffices; only the first calls in a System ask a shard for this. Otherwise it is SetWakeUp(), and returns
// false. A mirrored grain does not wait for the entry, because its mirror does.
StatusOr<bool> ArrangeWakeUp(System& system, const GrainId& grain, bool in_commit);

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_H_
