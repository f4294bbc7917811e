// Makes the entry of a node in the view, and checks the address in it.

#ifndef QUERN_CLUSTER_SRC_NODE_SELF_DESCRIPTION_H_
#define QUERN_CLUSTER_SRC_NODE_SELF_DESCRIPTION_H_

#include "node/node_context.h"
#include "quern/runtime/system.h"

namespace quern::cluster {

// The network of `context` must have started.
Member DescribeSelf(const NodeContext& context, const System& system);

// Dials the advertised address and logs a warning if nothing listens there. Otherwise a wrong address
// would only show when other nodes fail to call this one. It is no error, because a node may be
// unable to dial itself through a NAT. Executor only.
void CheckOwnAddress(const NodeContext& context);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_SELF_DESCRIPTION_H_
