// Counts queued bytes per peer and in all, so that one peer cannot take the room of the others.
//
// Its owner provides the lock.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_BYTE_BUDGET_H_
#define QUERN_GOSSIP_SRC_MESSAGING_BYTE_BUDGET_H_

#include <cstddef>

#include <absl/container/flat_hash_map.h>

#include "quern/gossip/member.h"
#include "quern/gossip/message_limits.h"

namespace quern::gossip {

class ByteBudget {
 public:
  // Counts a message of this size, unless there is no room. The first one of a peer may be larger
  // than that peer's share.
  bool Take(const MemberId& peer, size_t bytes) {
    bytes += limits::kMessageOverheadBytes;
    if (total_ + bytes > limits::kAllQueuesBytesMax) return false;
    size_t& share = shares_[peer];
    if (share > 0 && share + bytes > limits::kPeerQueueBytesMax) return false;
    share += bytes;
    total_ += bytes;
    return true;
  }

  void Release(const MemberId& peer, size_t bytes) {
    bytes += limits::kMessageOverheadBytes;
    total_ -= bytes;
    if ((shares_[peer] -= bytes) == 0) shares_.erase(peer);
  }

 private:
  absl::flat_hash_map<MemberId, size_t> shares_;
  size_t total_ = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_BYTE_BUDGET_H_
