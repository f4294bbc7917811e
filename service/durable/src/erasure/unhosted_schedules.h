// Looks for the stored schedules of a grain while no shard runs.

#ifndef QUERN_DURABLE_SRC_ERASURE_UNHOSTED_SCHEDULES_H_
#define QUERN_DURABLE_SRC_ERASURE_UNHOSTED_SCHEDULES_H_

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern {

class System;

// Returns OK if the store of the System has none. Suspends; blocks a plain thread. Fails as that store does, or with:
//   FAILED_PRECONDITION  It has one, or it has had a host of schedules, without which they cannot be read.
Status CheckNoUnhostedSchedules(System& system, const GrainId& grain, Time deadline);

}  // namespace quern

#endif  // QUERN_DURABLE_SRC_ERASURE_UNHOSTED_SCHEDULES_H_
