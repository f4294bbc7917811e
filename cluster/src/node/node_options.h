// Checks the options of a Node, and derives those of its parts.

#ifndef QUERN_CLUSTER_SRC_NODE_NODE_OPTIONS_H_
#define QUERN_CLUSTER_SRC_NODE_NODE_OPTIONS_H_

#include "quern/cluster/node.h"

namespace quern::cluster {

// Returns INVALID_ARGUMENT with the name of the first option that is wrong.
Status Validate(const NodeOptions& options);

remoting::Network::Options NetworkOptionsFrom(const NodeOptions& options,
                                              const remoting::ProcessId& process);

// Returns the options without the store, the member itself and the reaction to lost writes.
MembershipOptions MembershipOptionsFrom(const NodeOptions& options);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_NODE_OPTIONS_H_
