// Reliable broadcast to all members: direct in small clusters, and by Plumtree (Leitão, Pereira and
// Rodrigues, "Epidemic Broadcast Trees", 2007) in larger ones (docs/internals/wire.md).
//
// Every other member receives each message once, in the order in which its origin sent them. A
// member gets no messages from before it joined. A member that is cut off for longer than
// Timing::broadcast_retention skips what it has missed, and counts it.
//
// Executor only, and so is the destructor. `deliver` never runs inside a method. It may broadcast,
// but must not destroy the Broadcaster.

#ifndef QUERN_GOSSIP_SRC_BROADCAST_BROADCASTER_H_
#define QUERN_GOSSIP_SRC_BROADCAST_BROADCASTER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "swim/membership.h"

namespace quern::gossip {

struct BroadcastStats {
  uint64_t sent = 0;  // own messages
  uint64_t delivered = 0;
  uint64_t copies = 0;   // received payloads, duplicates included
  uint64_t repairs = 0;  // requests for missing messages
  uint64_t lost = 0;     // skipped, because no neighbor had them any more
  uint64_t malformed = 0;
  size_t stored_bytes = 0;  // at present
};

class Broadcaster {
 public:
  using Deliver = std::function<void(const Member& origin, std::string_view payload)>;

  // Starts to receive Channel::kBroadcast. `membership` must outlive the result, and must not have
  // joined yet. `parts` are the same as for it.
  static std::unique_ptr<Broadcaster> Start(Membership& membership, const Membership::Parts& parts,
                                            Deliver deliver);

  virtual ~Broadcaster() = default;

  // Sends a payload to all other members.
  //   INVALID_ARGUMENT     It is larger than payload_bytes_max().
  //   RESOURCE_EXHAUSTED   The neighbors have not yet acknowledged earlier ones; back off.
  //   FAILED_PRECONDITION  This member has left.
  virtual Status Broadcast(std::string_view payload) = 0;

  // Accepts payloads from now on although earlier ones are not acknowledged. A member that leaves
  // cannot wait for a neighbor that has stalled.
  virtual void IgnoreWindow() = 0;

  virtual size_t payload_bytes_max() const = 0;

  // Returns true if the neighbors have all own messages, which then survive this member's end.
  virtual bool Acknowledged() = 0;

  virtual BroadcastStats stats() const = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_BROADCAST_BROADCASTER_H_
