// The limits of messages, events and replicated maps. Membership has its own in limits.h.
//
// Constants only.

#ifndef QUERN_GOSSIP_MESSAGE_LIMITS_H_
#define QUERN_GOSSIP_MESSAGE_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::gossip {

namespace limits {

// Messages. In a queue, each one counts kMessageOverheadBytes beside its own bytes.
inline constexpr size_t kMessageOverheadBytes = 256;
inline constexpr size_t kTypeNameBytesMax = 255;
inline constexpr int kJsonDepthMax = 100;
inline constexpr size_t kErrorBytesMax = 4096;            // of a handler; a longer text is cut
inline constexpr size_t kPeerQueueBytesMax = 16u << 20;   // unsent to, or unhandled from, one peer
inline constexpr size_t kAllQueuesBytesMax = 256u << 20;  // the same for all peers together
// Beyond those two, a recipient holds its senders, and keeps what they have already accepted up to this size.
inline constexpr size_t kPeerOverdraftBytesMax = 64u << 20;
inline constexpr Duration kHoldMax = std::chrono::seconds(10);  // unless it is renewed
inline constexpr size_t kHoldsMax = 1 << 16;  // pairs of a peer and a type, in each direction
inline constexpr size_t kUnansweredRequestsMax = 1 << 16;  // that this member has received
inline constexpr size_t kRecentDatagramsMax = 4096;        // remembered, to drop their duplicates

// A message can arrive before the news that its sender has joined, or, right after the start, before
// its handler is set. It then waits for this long.
inline constexpr Duration kEarlyMessageWait = std::chrono::seconds(2);

// Handlers that wait at one time, each on a thread. At this number, the next one starts when one of
// them has returned.
inline constexpr size_t kWaitingHandlersMax = 64;

inline constexpr size_t kQueuedEventsMax = 4096;  // per subscription; then a snapshot replaces them

// Replicated maps.
inline constexpr size_t kMapNameBytesMax = 128;
inline constexpr size_t kMapKeyBytesMax = 1024;
inline constexpr size_t kMapValueBytesMax = 64u << 10;
inline constexpr size_t kMapEntryBytes = 128;         // counted beside its key and value
inline constexpr size_t kMapBytesMax = 32u << 20;     // writes of peers may take twice as much
inline constexpr size_t kMapPeersAskedMax = 8;        // in one round, until one has opened the map
inline constexpr size_t kMapSyncBytesMax = 1u << 20;  // a reply that exceeds it is continued later

}  // namespace limits

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_MESSAGE_LIMITS_H_
