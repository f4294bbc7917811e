// Answers the LocateRequest of a client, or of a node of another datacenter. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_OUTSIDER_LOCATE_H_
#define QUERN_CLUSTER_SRC_NODE_OUTSIDER_LOCATE_H_

#include "quern/cluster/grain_directory.h"
#include "quern/remoting/network.h"

namespace quern::cluster {

void LocateForOutsider(GrainDirectory& directory, Clock& clock, const remoting::SystemBody& body,
                       const remoting::NetworkHandler::ReplySystem& reply);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_OUTSIDER_LOCATE_H_
