// The limits of the carrier. Constants only.

#ifndef QUERN_GOSSIP_SRC_CARRIER_CARRIER_LIMITS_H_
#define QUERN_GOSSIP_SRC_CARRIER_CARRIER_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::gossip::limits {

// Datagrams.
inline constexpr size_t kDatagramOptionMin = 512;  // TransportOptions::datagram_bytes_max
inline constexpr size_t kDatagramOptionMax = 65000;
inline constexpr size_t kRecentRecipientsMax = 1024;  // to which a refusal can be attributed

// Connections.
inline constexpr size_t kDialledLinksMax = 1024;  // then the one that was idle longest is closed
inline constexpr size_t kLinkPieceBytes = 256u << 10;       // a larger packet is cut into frames
inline constexpr size_t kLinkBacklogBytesMax = 16u << 20;   // then packets to that peer are refused
inline constexpr size_t kPoolBacklogBytesMax = 256u << 20;  // the same over all peers
inline constexpr size_t kBestEffortBacklogBytesMax = 1u << 20;  // then Send() drops its packet
inline constexpr size_t kReplyBacklogBytesMax = 128u << 20;     // then the caller is disconnected
inline constexpr size_t kLinkCallsMax = 65536;                  // outstanding, per connection
// The pause is longer than the default idle_timeout, so that connections close before any ping.
inline constexpr Duration kLinkPingPause = std::chrono::seconds(6);
inline constexpr Duration kLinkSilenceMax = std::chrono::seconds(12);

// Routes by way of another address.
inline constexpr size_t kRoutesMax = 256;  // then the one that was checked longest ago goes
inline constexpr Duration kRouteCheckPeriod = std::chrono::minutes(1);

// Names.
inline constexpr size_t kNamesMax = 4096;         // then the one that expires first is forgotten
inline constexpr size_t kNameWaitersMax = 64;     // for the first lookup of one name
inline constexpr size_t kNameAddressesMax = 8;    // of one member
inline constexpr size_t kServiceTargetsMax = 64;  // of one SRV name
inline constexpr Duration kNameTtlMin = std::chrono::seconds(1);
inline constexpr Duration kNameTtlMax = std::chrono::seconds(60);

inline constexpr size_t kLoggedSubjectsMax = 16;  // of one kind of problem; later ones are counted

}  // namespace quern::gossip::limits

#endif  // QUERN_GOSSIP_SRC_CARRIER_CARRIER_LIMITS_H_
