// Spawns actors by kind and name on a member that hosts the kind. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_ACTOR_SPAWNER_H_
#define QUERN_CLUSTER_SRC_NODE_ACTOR_SPAWNER_H_

#include "actors/actor_wire.h"
#include "member/node_context.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster {

// Returns the member on which the actor is spawned, or nullptr if none hosts its kind and has the
// role. The same name always selects the same member while the view does not change, so a repeated
// request finds the actor that the first one spawned. The choice is part of the protocol.
const Member* ChooseSpawnHost(const View& view, const v1::SpawnRequest& request);

// Returns the error for a request that has no host.
//   UNAVAILABLE  A member that fits is drained, joining or leaving.
//   NOT_FOUND    No member fits.
Status WhyNoSpawnHost(const View& view, const v1::SpawnRequest& request);

class ActorSpawner {
 public:
  using Done = remoting::NetworkHandler::ReplySystem;

  explicit ActorSpawner(NodeContext& context) : context_(context) {}

  // Carries out a request, which ToBody(SpawnOrder) has made, here or on another member. Calls
  // `done` with a SpawnReply.
  //   NOT_FOUND  No active member hosts the kind and is the chosen one.
  void Spawn(const remoting::SystemBody& request, Duration timeout, Done done);

  // Handles the request of another node or of a client.
  void OnRequest(const remoting::SystemBody& body, const Done& reply);

 private:
  void SpawnHere(const SpawnOrder& order, const Done& done);

  NodeContext& context_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ACTOR_SPAWNER_H_
