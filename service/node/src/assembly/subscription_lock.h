// On a node, the name of a durable subscription is a ClusterLock of its datacenter.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_ASSEMBLY_SUBSCRIPTION_LOCK_H_
#define QUERN_NODE_SRC_ASSEMBLY_SUBSCRIPTION_LOCK_H_

#include "quern/channel/internal/name_claim.h"

namespace quern {
class System;
}

namespace quern::internal {

// Returns the function for the hub of `system`.
topic::ClaimName SubscriptionLocks(System& system);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_ASSEMBLY_SUBSCRIPTION_LOCK_H_
