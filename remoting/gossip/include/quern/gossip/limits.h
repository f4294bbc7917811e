// The limits of membership and broadcast: every table, queue and record has one here.
//
// Constants only.

#ifndef QUERN_GOSSIP_LIMITS_H_
#define QUERN_GOSSIP_LIMITS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::gossip::limits {

// The record of one member.
inline constexpr size_t kNameBytesMax = 128;
inline constexpr size_t kAddressBytesMax = 255;
inline constexpr size_t kApplicationVersionBytesMax = 64;
inline constexpr size_t kTagsMax = 32;
inline constexpr size_t kTagsBytesMax = 512;            // all tags together
inline constexpr size_t kMetadataBytesMax = 64u << 10;  // as Metadata::bytes() counts
inline constexpr size_t kMetadataKeyBytesMax = 255;
inline constexpr size_t kMetadataEntryBytes = 16;  // counted per entry, beside its key and value

// Membership.
inline constexpr size_t kMembersMax = 16384;     // with tombstones, which are dropped first
inline constexpr size_t kDirectMembersMax = 16;  // up to this size, news are sent to all members
inline constexpr size_t kRumorMetadataBytesMax = 512;  // larger changes are fetched
inline constexpr size_t kSyncBytesMax = 2u << 20;      // the rest follows in the next exchange
inline constexpr size_t kFetchesMax = 8;               // concurrent fetches of metadata
inline constexpr size_t kProbesMax = 256;              // concurrent, own and for other members
inline constexpr size_t kAdmissionsMax = 1024;         // joins that are being checked
inline constexpr size_t kLeaveBurstMax = 512;          // notices per gossip interval
inline constexpr size_t kRefusalBytesMax = 512;        // the reason why a join is refused
inline constexpr int kHealthScoreMax = 7;  // probes are slowed by a factor of the score plus 1

// A hybrid logical clock does not follow a stamp that is further ahead of its wall clock.
inline constexpr Duration kClockLeadMax = std::chrono::hours(1);

// Broadcast.
inline constexpr size_t kBroadcastBytesMax = 4u << 20;        // one payload
inline constexpr size_t kBroadcastWindowBytesMax = 8u << 20;  // own, and not yet acknowledged
inline constexpr size_t kBroadcastStoreBytesMax = 32u << 20;  // all origins, kept for repairs
inline constexpr size_t kBroadcastOverheadBytes = 128;        // counted per message in these two
inline constexpr size_t kBroadcastRepairBytesMax = 1u << 20;  // sent for one request
inline constexpr size_t kBroadcastOriginsMax = 2 * kMembersMax;

}  // namespace quern::gossip::limits

#endif  // QUERN_GOSSIP_LIMITS_H_
