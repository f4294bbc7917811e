// The actor behind a WorkPool does the I/O of its JobBoard: it asks and watches the workers, and
// reports the jobs. It has timers only while jobs wait for a worker that pauses or has ended.

#ifndef QUERN_DURABLE_SRC_DELIVERY_POOL_ACTOR_H_
#define QUERN_DURABLE_SRC_DELIVERY_POOL_ACTOR_H_

#include <memory>

#include "delivery/actor_parts.h"
#include "delivery/pool_tally.h"
#include "quern/delivery/internal/work_pool_core.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"

namespace quern::delivery {

struct Hire {
  AnyWorker worker;
  int slots = 1;
};
struct Dismiss {
  AnyWorker worker;
};

// The messages of the handle. Other nodes see only the WorkPoolApi.
using PoolOwnerApi = Protocol<void(JoinRequest), void(LeaveRequest), void(Wake), void(Hire),
                              void(Dismiss), void(Await)>;

StatusOr<Ref<PoolOwnerApi>> SpawnPool(System& system, const std::shared_ptr<PoolTally>& tally,
                                      JobType type);

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_POOL_ACTOR_H_
