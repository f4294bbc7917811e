// Reports the nodes and actors that are gone for good unless an operator acts. The method Dismiss ends such a report.

#ifndef QUERN_ADMIN_SRC_METHODS_LOSSES_H_
#define QUERN_ADMIN_SRC_METHODS_LOSSES_H_

#include "methods/method.h"

namespace quern::admin {

// Adds the actors that one node has given up.
void AddGivenUpActors(LocalNode& node, v1::OverviewResponse& overview);

// Adds the lost nodes of the datacenters that have answered to a merged overview.
void AddLostNodes(const Call& call, v1::OverviewResponse& overview);

// Returns the stored timeline, for the node that was asked. Blocks the thread for a moment.
v1::StoredTimeline ReadStoredTimeline(const Call& call);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_LOSSES_H_
