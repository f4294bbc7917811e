// A wiped, restored or copied control plane looks right to a node that starts, which would then serve beside
// the running ones. So the node first asks former members whether they use the same control plane
// (docs/internals/cluster.md). Users never include this header.

#ifndef QUERN_CLUSTER_INTERNAL_RUNNING_MEMBERS_H_
#define QUERN_CLUSTER_INTERNAL_RUNNING_MEMBERS_H_

#include <string>
#include <vector>

#include "quern/cluster/node.h"

namespace quern::cluster::internal {

// Asks the nodes at `addresses`, before the node with these options starts. Silence is no evidence, so it
// passes. Blocks the thread, before a refusal for three renewals.
// With `global`, the nodes are of other datacenters, and only that control plane is compared.
//   FAILED_PRECONDITION  A member runs that this node's control plane does not know, or it uses another one.
//   other codes          Members run, and the control plane has not answered within the timeout for joining.
Status CheckRunningMembers(const NodeOptions& options, const std::vector<std::string>& addresses,
                           ControlPlane* global = nullptr);

// Returns true if a node runs that has this NodeOptions::exit_lock_folder.
bool HasRunningNode(const std::string& exit_lock_folder);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_RUNNING_MEMBERS_H_
