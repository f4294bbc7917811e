// Answers the methods of admin.proto for the whole cluster. It asks the nodes of its own datacenter
// directly, and one gateway of each other one, which asks the nodes there. Thread-safe. All functions block
// the thread.

#ifndef QUERN_ADMIN_SRC_CLUSTER_CLUSTER_API_H_
#define QUERN_ADMIN_SRC_CLUSTER_CLUSTER_API_H_

#include <memory>
#include <string>

#include "cluster/audience.h"
#include "cluster/gateway_routes.h"
#include "cluster/peer_calls.h"
#include "methods/method.h"

namespace quern::admin {

using Response = StatusOr<std::unique_ptr<Message>>;

class ClusterApi {
 public:
  ClusterApi(LocalNode& node, remoting::Streams& streams) : node_(node), streams_(streams) {}

  // Answers a client. A list may have more rows than a page.
  //   PERMISSION_DENIED  The method changes something, and this node or the one concerned is read-only.
  Response Answer(const Method& method, const Message& request, const std::string& requester);

  // Answers another node.
  v1::PeerResponse AnswerPeer(const v1::PeerRequest& request);

 private:
  // The state of one request.
  struct Job {
    const Method& method;
    const Message& request;
    Call call;
    bool is_relayed = false;
  };

  StatusOr<Job> NewJob(const Method& method, const Message& request, const std::string& requester);
  Response AnswerHere(const Job& job);
  Response Gather(Job& job);
  StatusOr<Audience> Choose(const Job& job, const Surroundings& around, Selection& selection);
  StatusOr<Selection> FindActor(const Job& job, const std::string& path);
  Status FindDatacenterOfGrain(const Job& job, const Surroundings& around, Selection& selection);
  void Send(const Job& job, const Message& request, Destination to, PeerCalls& calls);
  Response Receive(Job& job, const PeerAnswer& answer);

  LocalNode& node_;
  remoting::Streams& streams_;
  GatewayRoutes routes_{streams_};
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_CLUSTER_CLUSTER_API_H_
