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

  // Counts a message that its sender has accepted, even without room, unless that peer ignores holds.
  bool Overdraw(const MemberId& peer, size_t bytes) {
    bytes += limits::kMessageOverheadBytes;
    size_t& share = shares_[peer];
    if (share > limits::kPeerOverdraftBytesMax && total_ + bytes > limits::kAllQueuesBytesMax)
      return false;
    share += bytes;
    total_ += bytes;
    return true;
  }

  // Returns true if a peer has to be held.
  bool IsExceededBy(const MemberId& peer) const { return Exceeds(peer, 1); }
  // Returns true if its hold may end. The margin keeps holds from alternating with each message.
  bool HasRoomFor(const MemberId& peer) const { return !Exceeds(peer, 2); }
  bool empty() const { return total_ == 0; }

  void Release(const MemberId& peer, size_t bytes) {
    bytes += limits::kMessageOverheadBytes;
    total_ -= bytes;
    if ((shares_[peer] -= bytes) == 0) shares_.erase(peer);
  }

 private:
  bool Exceeds(const MemberId& peer, size_t divisor) const {
    if (total_ <= limits::kPeerQueueBytesMax / divisor) return false;
    const auto share = shares_.find(peer);
    return share != shares_.end() && (share->second > limits::kPeerQueueBytesMax / divisor ||
                                      total_ > limits::kAllQueuesBytesMax);
  }

  absl::flat_hash_map<MemberId, size_t> shares_;
  size_t total_ = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_BYTE_BUDGET_H_
