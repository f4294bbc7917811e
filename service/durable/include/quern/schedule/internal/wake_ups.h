// The calls by which other parts of Quern have grains woken (docs/internals/durable-work.md). Users never include
// this header. Thread-safe. Nothing suspends.

#ifndef QUERN_SCHEDULE_INTERNAL_WAKE_UPS_H_
#define QUERN_SCHEDULE_INTERNAL_WAKE_UPS_H_

#include <functional>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::schedule {

// Stores the wake-up entry of a grain, and calls `done` on any thread. Fails as SetSchedule() does.
void SetWakeUpThen(System& system, const GrainId& grain, Duration timeout,
                   std::function<void(Status)> done);

// Has this process look for imported work in the stores that single kinds have of their own, if there
// are any. With `in_cluster` that begins after the join. Idempotent.
void WatchOwnStores(System& system, bool in_cluster);

}  // namespace quern::schedule

#endif  // QUERN_SCHEDULE_INTERNAL_WAKE_UPS_H_
