// Reports parked messages. The methods that list, replay and discard them are in the same source.

#ifndef QUERN_ADMIN_SRC_METHODS_PARKED_H_
#define QUERN_ADMIN_SRC_METHODS_PARKED_H_

#include "methods/method.h"

namespace quern::admin {

// Adds a problem for each queue of the node that has parked messages. It waits briefly for the store.
void AddParkedProblems(LocalNode& node, v1::OverviewResponse& overview);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_PARKED_H_
