// The messages by which a client learns the members of any datacenter from a node of its own.
//
//   contacts.Call(LookupRequestFor("eu"), deadline, [](const auto& answer) {
//     const StatusOr<FoundDatacenter> eu = ReadLookupReply(answer);
//   });

#ifndef QUERN_CLUSTER_SRC_NODE_DATACENTER_LOOKUP_H_
#define QUERN_CLUSTER_SRC_NODE_DATACENTER_LOOKUP_H_

#include <string>

#include "member/node_context.h"
#include "quern/cluster/view.h"
#include "quern/remoting/network.h"
#include "quern/runtime/remote_actor.h"

namespace quern::cluster {

struct FoundDatacenter {
  std::string name;
  ViewPtr view;     // never null
  std::string why;  // a spawn goes there
};

// Return the request for a datacenter by its name, and for the one that a spawn names or describes.
remoting::SystemBody LookupRequestFor(const std::string& datacenter);
remoting::SystemBody LookupRequestFor(const ActorSpawn& spawn);
bool IsLookupRequest(const std::string& type);

// Answers a request. The node must have an extension and a view. Executor only.
void AnswerLookupRequest(NodeContext& node, const remoting::SystemBody& body,
                         const remoting::NetworkHandler::ReplySystem& reply);

// Returns the datacenter in a node's answer.
//   NOT_FOUND          There is no such datacenter.
//   UNAVAILABLE        It is lost, cannot be reached, or accepts no new actors.
//   PERMISSION_DENIED  The node belongs to no datacenter.
//   DATA_LOSS          The answer cannot be parsed.
StatusOr<FoundDatacenter> ReadLookupReply(const StatusOr<remoting::SystemBody>& answer);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_DATACENTER_LOOKUP_H_
