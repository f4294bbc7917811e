// The idle links of a node. The newest link to a peer is taken first, so the surplus of a burst
// grows old. Old links are closed whenever the pool is used; it has no timer. Executor only.

#ifndef QUERN_REMOTING_SRC_STREAM_LINK_POOL_H_
#define QUERN_REMOTING_SRC_STREAM_LINK_POOL_H_

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "stream/stream_link.h"

namespace quern::remoting {

class LinkPool {
 public:
  explicit LinkPool(const Clock& clock) : clock_(clock) {}

  // Returns null if there is no link to the peer.
  std::unique_ptr<StreamLink> Take(const PeerAddress& peer) {
    Evict();
    const auto newest = std::ranges::find(idle_.rbegin(), idle_.rend(), peer, &Idle::peer);
    if (newest == idle_.rend()) return nullptr;
    std::unique_ptr<StreamLink> link = std::move(newest->link);
    idle_.erase(std::prev(newest.base()));
    return link;
  }

  void Put(const PeerAddress& peer, std::unique_ptr<StreamLink> link) {
    Evict();
    if (std::cmp_equal(std::ranges::count(idle_, peer, &Idle::peer), limits::kPooledLinksMax)) {
      idle_.erase(std::ranges::find(idle_, peer, &Idle::peer));
    }
    idle_.push_back({peer, clock_.Now(), std::move(link)});
  }

  void Remove(const StreamLink* link) {
    std::erase_if(idle_, [link](const Idle& idle) { return idle.link.get() == link; });
  }

 private:
  struct Idle {
    PeerAddress peer;
    Time since;
    std::unique_ptr<StreamLink> link;
  };

  // Also closes links on which the peer has sent a frame out of turn.
  void Evict() {
    std::erase_if(idle_, [now = clock_.Now()](const Idle& idle) {
      return now - idle.since > limits::kPooledLinkIdleMax || !idle.link->idle();
    });
  }

  const Clock& clock_;
  std::vector<Idle> idle_;  // the oldest first
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_LINK_POOL_H_
