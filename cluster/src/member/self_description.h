// Makes the entry of a node in the view.

#ifndef QUERN_CLUSTER_SRC_NODE_SELF_DESCRIPTION_H_
#define QUERN_CLUSTER_SRC_NODE_SELF_DESCRIPTION_H_

#include "member/node_context.h"
#include "quern/runtime/system.h"

namespace quern::cluster {

// The network of `context` must have started.
// Also notes in the system which of its kinds fit this node.
Member DescribeSelf(const NodeContext& context, System& system);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_SELF_DESCRIPTION_H_
