// Answers the requests of clients and of nodes in other datacenters: where a grain is, and which members
// and datacenters there are. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_OUTSIDER_REQUESTS_H_
#define QUERN_CLUSTER_SRC_NODE_OUTSIDER_REQUESTS_H_

#include <functional>

#include "member/node_context.h"
#include "quern/cluster/grain_directory.h"
#include "quern/remoting/network.h"

namespace quern::cluster {

using LocateFunction = std::function<void(const GrainId& id, const Epoch& stale, Time deadline,
                                          GrainDirectory::LocateDone done)>;

// Passes other messages to the node's extension, and refuses those that it does not take.
void AnswerOutsider(NodeContext& node, const LocateFunction& locate,
                    const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                    const remoting::NetworkHandler::ReplySystem& reply);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_OUTSIDER_REQUESTS_H_
