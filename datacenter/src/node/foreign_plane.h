// Keeps a datacenter that starts off the global control plane of another system. It would take that one for
// its own after a loss of writes, interrupt the other system with a recovery, and run its global grains a
// second time. GlobalMark does the same for one node while others of its datacenter run.

#ifndef QUERN_DATACENTER_SRC_NODE_FOREIGN_PLANE_H_
#define QUERN_DATACENTER_SRC_NODE_FOREIGN_PLANE_H_

#include "quern/datacenter/node.h"

namespace quern::datacenter {

// Returns OK if the node may join. Blocks the thread, before a refusal for three renewals. A control plane
// that does not answer is left to the join, which reports it.
//   FAILED_PRECONDITION  Running datacenters use the global control plane, this one has met none of them,
//                        and the plane already existed while this one used another.
Status CheckForeignPlane(const NodeOptions& options);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_NODE_FOREIGN_PLANE_H_
