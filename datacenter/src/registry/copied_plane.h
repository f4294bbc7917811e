// Keeps a node from starting on a copy of its datacenter's control plane while the datacenter runs on the
// original. A copy has the same id and may have the same view, but no member renews its lease there.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_COPIED_PLANE_H_
#define QUERN_DATACENTER_SRC_REGISTRY_COPIED_PLANE_H_

#include "quern/datacenter/node.h"

namespace quern::datacenter {

// Call it before CheckGlobalMark(), which writes the mark. Blocks the thread, before a refusal for three
// renewals. A control plane that does not answer is left to the join, which reports it.
//   FAILED_PRECONDITION  The running nodes of the datacenter do not use this node's control plane.
//   ALREADY_EXISTS       The same, and it is no copy of theirs.
Status CheckCopiedPlane(const NodeOptions& options);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_COPIED_PLANE_H_
