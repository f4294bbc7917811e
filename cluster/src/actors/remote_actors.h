// The life of actors across nodes, datacenters and clients: spawns, requests and watches, in both
// directions. Executor only, which must be stopped before this object is destroyed.

#ifndef QUERN_CLUSTER_SRC_NODE_REMOTE_ACTORS_H_
#define QUERN_CLUSTER_SRC_NODE_REMOTE_ACTORS_H_

#include <string>

#include "actors/absences.h"
#include "actors/actor_requests.h"
#include "actors/actor_spawner.h"
#include "actors/actor_watchers.h"
#include "actors/actor_watches.h"
#include "actors/foreign_peers.h"
#include "member/node_context.h"

namespace quern::cluster {

class RemoteActors {
 public:
  explicit RemoteActors(NodeContext& context);

  ActorSpawner& spawner() { return spawner_; }
  ActorRequests& requests() { return requests_; }
  ActorWatches& watches() { return watches_; }
  ActorWatchers& watchers() { return watchers_; }

  // Returns true for the system messages that OnMessage() takes.
  static bool Handles(const std::string& type) {
    return ActorMessageOf(type) != ActorMessage::kOther;
  }

  // Handles a message of another process.
  void OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                 const remoting::NetworkHandler::ReplySystem& reply);

  // Ends what concerns a process that has left the view.
  void ForgetProcess(const remoting::ProcessId& process);

  // Report the sessions with processes that are in no view: for a node its clients, for a client all
  // nodes. After a long absence, what concerns the process ends.
  void OnSessionUp(const remoting::ProcessId& process);
  void OnSessionDown(const remoting::ProcessId& process);

  // Report the sessions of a node with its clients and with the nodes of other datacenters.
  void OnOutsiderUp(const remoting::NodeIdentity& peer);
  void OnOutsiderDown(const remoting::NodeIdentity& peer);

  // Reports the end of a session with a node of this datacenter, which need not be in the view.
  void OnMemberDown(const remoting::NodeIdentity& peer);

  // Ends all watches, because this node has left the view or is being destroyed.
  void Stop();

 private:
  CallPeer Calls();
  StatusOr<remoting::PeerAddress> AddressOf(const remoting::NodeIdentity& peer,
                                            const std::string& message) const;
  StatusOr<remoting::SystemBody> OnWatchMessage(const remoting::PeerAddress& from,
                                                const remoting::SystemBody& body);

  NodeContext& context_;
  ActorSpawner spawner_{context_};
  ActorRequests requests_{context_};
  ActorWatches watches_;
  ActorWatchers watchers_;
  ForeignPeers foreign_{context_, watches_, watchers_};
  Absences lost_;       // ends our watches of actors there
  Absences forgotten_;  // ends the watches of the process
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_REMOTE_ACTORS_H_
