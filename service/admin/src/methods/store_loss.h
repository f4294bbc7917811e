// Reports stores that have lost state. The method AcceptLoss, which ends that, is in the same source.

#ifndef QUERN_ADMIN_SRC_METHODS_STORE_LOSS_H_
#define QUERN_ADMIN_SRC_METHODS_STORE_LOSS_H_

#include "methods/method.h"

namespace quern::admin {

// Adds a problem for each store of the node whose loss is not accepted.
void AddLostStateProblems(LocalNode& node, v1::OverviewResponse& overview);

// Audit the store of the node's own states, or that of the global ones. Call them after a read that passes
// no guard. They block the thread, and fail as StoreGuard::Verify().
Status VerifyOwnStore(System& system, Duration timeout);
Status VerifyGlobalStore(System& system, Duration timeout);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_STORE_LOSS_H_
