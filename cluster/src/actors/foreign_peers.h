// The nodes of other datacenters that watch actors here, or whose actors are watched here. No view of
// this cluster has them, so while there is such a watch, a gateway of their datacenter is asked each
// second whether its view has changed. The watches of a node end when:
//
//   - that view lacks the node,
//   - its datacenter is inactive, and the node has neither a connection nor an answer, or
//   - its datacenter is lost, and the node itself has not answered for some time.
//
// The two sides may differ about the last. So a watcher repeats its orders on each new connection.
//
// Executor only, which must be stopped before this object is destroyed.

#ifndef QUERN_CLUSTER_SRC_NODE_FOREIGN_PEERS_H_
#define QUERN_CLUSTER_SRC_NODE_FOREIGN_PEERS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/actor_watchers.h"
#include "actors/actor_watches.h"
#include "member/node_context.h"

namespace quern::cluster {

class ForeignPeers {
 public:
  // The references must outlive this object. It does nothing on a node without an extension.
  ForeignPeers(NodeContext& context, ActorWatches& watches, ActorWatchers& watchers)
      : context_(context), watches_(watches), watchers_(watchers) {}

  // Notes a message of a watch to or from a process. Members and clients are ignored.
  void Follow(const remoting::PeerAddress& process);

  // Returns true if the process is followed, and is or may be a member of another datacenter.
  bool MayLive(const remoting::ProcessId& process) const;

  // Notes a process that has left its view, so that no datacenter is searched for it.
  void OnGone(const remoting::ProcessId& process);

  void OnSessionUp(const remoting::NodeIdentity& node);
  void OnSessionDown(const remoting::ProcessId& process);

  // Sends nothing any more.
  void Stop() { stopped_ = true; }

 private:
  struct Peer {
    remoting::PeerAddress address{};
    std::string datacenter{};           // empty until a handshake or a view has named it
    std::set<std::string> denied_by{};  // until then: the datacenters whose views lack it
    uint64_t incarnation = 0;           // 0: unknown
    bool connected = false;
    bool probing = false;
    std::optional<Time> silent_since{};
  };
  struct Members {
    ViewPtr view{};
    bool asking = false;
  };

  bool IsMember(const remoting::ProcessId& process) const;
  bool HasWatches(const remoting::ProcessId& process) const;
  bool Lives(const std::string& datacenter) const;
  Duration SilenceOf(const Peer& peer) const;
  void CheckLater();
  void Check();
  void Probe(Peer& peer);
  void OnProbed(const remoting::ProcessId& process, Time began, bool answered);
  void AskForMembers(const std::string& datacenter);
  void OnMembers(const std::string& datacenter, const View& view);

  NodeContext& context_;
  ActorWatches& watches_;
  ActorWatchers& watchers_;
  std::map<remoting::ProcessId, Peer> peers_;  // those that are connected or have watches
  std::map<std::string, Members> members_;     // by datacenter
  std::deque<remoting::ProcessId> gone_;       // the latest ones
  bool check_is_due_ = false;
  bool stopped_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_FOREIGN_PEERS_H_
