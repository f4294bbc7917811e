// The wake-up entry of a grain is a schedule without a name. It sends WakeState every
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

// Stores the entry. Fails as SetSchedule() does. Suspends; no further handler of the caller begins.
Status SetWakeUp(System& system, const GrainId& grain);

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_H_
