// One member's edges in the broadcast tree of one origin. Plumtree's single tree is torn apart by
// origins that send at the same time, so each origin has its own.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_BROADCAST_ORIGIN_TREE_H_
#define QUERN_GOSSIP_SRC_BROADCAST_ORIGIN_TREE_H_

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "carrier/carrier.h"

namespace quern::gossip {

class OriginTree {
 public:
  struct Edge {
    Peer peer;
    bool neighbor = false;  // false: the peer's view differs, and it is only a source of repairs
    bool lazy = false;      // it has asked not to be sent new messages
    uint64_t next = 1;      // it needs no message below this one
    Time pruned = Time::min();  // when it was last asked the same
  };

  std::span<Edge> edges() { return edges_; }

  // Returns the edge to a peer. It is valid until the next call of a method.
  Edge& To(const Peer& peer) {
    const auto found = std::ranges::find(edges_, peer.process_id,
                                         [](const Edge& edge) { return edge.peer.process_id; });
    if (found != edges_.end()) return *found;
    if (edges_.size() >= kEdgesMax) edges_.erase(std::ranges::find(edges_, false, &Edge::neighbor));
    return edges_.emplace_back(Edge{.peer = peer});
  }

  // A new neighbor begins as an eager edge.
  void SetNeighbors(std::span<const Peer> neighbors) {
    std::erase_if(edges_, [neighbors](const Edge& edge) {
      return edge.neighbor && std::ranges::find(neighbors, edge.peer) == neighbors.end();
    });
    for (const Peer& peer : neighbors) To(peer).neighbor = true;
  }

  // The parent is the one neighbor from which new messages are wanted.
  bool IsParent(const Edge& edge) const { return edge.peer.process_id == parent_; }
  void SetParent(const Peer& peer) { parent_ = peer.process_id; }
  bool HasParent() const {
    return std::ranges::any_of(edges_, [this](const Edge& e) { return e.neighbor && IsParent(e); });
  }

 private:
  static constexpr size_t kEdgesMax = 12;  // twice the number of neighbors

  std::vector<Edge> edges_;
  remoting::ProcessId parent_{};
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_BROADCAST_ORIGIN_TREE_H_
