// Tells whether a member ran on this machine. An equal boot id does not show that: clones of one
// virtual machine share it, and each of them finds that the processes of the others do not exist.
//
// Clones that also share their host name and advertised address cannot be told apart. Their nodes
// cannot dial each other, and evict each other.

#ifndef QUERN_CLUSTER_SRC_NODE_SAME_MACHINE_H_
#define QUERN_CLUSTER_SRC_NODE_SAME_MACHINE_H_

#include <string_view>

#include "process/process_identity.h"
#include "quern/cluster/view.h"

namespace quern::cluster {

// Returns true if the member has this host name, and its address leads to this machine: it is
// `own_address`, that of a network interface, a loopback address or a Unix socket. Members must be able to
// dial each other, so a member on a clone has none of these. False when in doubt, as for a name that would
// have to be looked up. Thread-safe.
bool SeemsToBeOnThisMachine(const Member& member, const ProcessIdentity& own,
                            std::string_view own_address);

// Returns true if both that and ProcessIsGone() do. Thread-safe.
bool HasExitedOnThisMachine(const Member& member, const ProcessIdentity& own,
                            std::string_view own_address);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_SAME_MACHINE_H_
