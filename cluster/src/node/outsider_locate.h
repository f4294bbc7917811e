// Answers the LocateRequest of a client, or of a node of another datacenter. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_OUTSIDER_LOCATE_H_
#define QUERN_CLUSTER_SRC_NODE_OUTSIDER_LOCATE_H_

#include <functional>

#include "quern/cluster/grain_directory.h"
#include "quern/remoting/network.h"

namespace quern::cluster {

using LocateFunction = std::function<void(const GrainId& id, const Epoch& stale, Time deadline,
                                          GrainDirectory::LocateDone done)>;

void LocateForOutsider(const LocateFunction& locate, Clock& clock, const remoting::SystemBody& body,
                       const remoting::NetworkHandler::ReplySystem& reply);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_OUTSIDER_LOCATE_H_
