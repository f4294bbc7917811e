// Sends requests about actors to their nodes: find, stop, restart, suspend, resume. Executor only.
//
//   requests.Send({.actor = "//web-2/reader"}, 5s, [](StatusOr<FoundActor> found) { .. });

#ifndef QUERN_CLUSTER_SRC_NODE_ACTOR_REQUESTS_H_
#define QUERN_CLUSTER_SRC_NODE_ACTOR_REQUESTS_H_

#include <map>
#include <string>
#include <string_view>

#include "member/node_context.h"
#include "quern/cluster/actor_address.h"
#include "quern/cluster/view.h"
#include "quern/runtime/remote_actor.h"

namespace quern::cluster {

// Returns the address of the actor that "//NODE/path" names.
//   INVALID_ARGUMENT  The text has another form.
//   NOT_FOUND         The view has no such node; the message names those that it has.
StatusOr<ActorAddress> FindByNode(const View& view, std::string_view text);

class ActorRequests {
 public:
  explicit ActorRequests(NodeContext& context) : context_(context) {}

  // Sends a request, as ActorRouter::RequestActor(). "//DATACENTER/NODE/path" names an actor of any
  // datacenter, unless a member has that first name.
  void Send(ActorRequest request, Duration timeout, ActorRouter::FoundDone done);

  // Answers the request of another node or of a client.
  void OnRequest(const remoting::SystemBody& body,
                 const remoting::NetworkHandler::ReplySystem& reply);

  // Report the sessions with nodes that may be of another datacenter. No view here has their names.
  void OnSessionUp(const remoting::NodeIdentity& node);
  void OnSessionDown(const remoting::ProcessId& process) { names_.erase(process); }

 private:
  // Answers a NameRequest().
  StatusOr<FoundActor> NameOf(std::string_view address_text) const;

  // Takes the first name in "//../path" for that of a datacenter. Fails with `unknown` if it is none.
  void SendToDatacenter(ActorRequest request, const Status& unknown, Duration timeout,
                        ActorRouter::FoundDone done);

  NodeContext& context_;
  std::map<remoting::ProcessId, std::string> names_;  // "DATACENTER/NODE"
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ACTOR_REQUESTS_H_
