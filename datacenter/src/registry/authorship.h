// Describes a datacenter from the view of its cluster. Pure functions.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_AUTHORSHIP_H_
#define QUERN_DATACENTER_SRC_REGISTRY_AUTHORSHIP_H_

#include "quern/cluster/node.h"
#include "quern/datacenter/node.h"
#include "quern/datacenter/registry.h"

namespace quern::datacenter {

// Returns what this node would write into the record, without the load. The gateways are the active
// members with the highest weights, and among equal ones the oldest.
Authorship AuthorshipOf(const NodeOptions& options, const cluster::ViewInfo& view);

// Returns the bridge of topics, or null. It is the oldest member that knows homes, preferring those that
// are active, and then those that may be gateways.
const cluster::MemberInfo* BridgeIn(const cluster::ViewInfo& view);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_AUTHORSHIP_H_
