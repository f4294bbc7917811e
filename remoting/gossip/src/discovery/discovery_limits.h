// The limits of discovery. Constants only.

#ifndef QUERN_GOSSIP_SRC_DISCOVERY_DISCOVERY_LIMITS_H_
#define QUERN_GOSSIP_SRC_DISCOVERY_DISCOVERY_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::gossip::limits {

// DNS.
inline constexpr size_t kDnsRecordsMax = 256;    // of one answer; a random sample of a larger one
inline constexpr size_t kDnsLookupsAtOnce = 32;  // further ones wait
inline constexpr size_t kDnsLookupsMax = 4096;   // with those that wait
inline constexpr Duration kDnsTimeout = std::chrono::seconds(5);  // of a lookup
// c-ares 1.18 does not report the lifetime of SRV records.
inline constexpr Duration kServiceTtl = std::chrono::seconds(10);

// Seeds.
inline constexpr size_t kSourceSeedsMax = 256;  // of one source in one round; a random sample
inline constexpr size_t kJoinedSeedsMax = 256;  // kept from calls of Join(); the oldest goes
inline constexpr size_t kCandidatesMax = 4096;  // addresses of one round
inline constexpr size_t kSeedFileBytesMax = 1u << 20;
inline constexpr Duration kProviderPatience = std::chrono::seconds(10);  // then a round continues
inline constexpr Duration kJoinGrace = std::chrono::milliseconds(500);

// The joins of one round: at a time, at most, and the successes after which no further one begins.
struct RoundBounds {
  size_t at_once;
  size_t attempts;
  size_t successes;
};
inline constexpr RoundBounds kJoinRound{.at_once = 16, .attempts = 256, .successes = 16};
inline constexpr RoundBounds kRetryRound{.at_once = 4, .attempts = 32, .successes = 2};
inline constexpr RoundBounds kRefreshRound{.at_once = 2, .attempts = 8, .successes = 2};

// The local network.
inline constexpr Duration kLanAnswerWait = std::chrono::milliseconds(200);
inline constexpr size_t kLanSeedsMax = 64;
inline constexpr size_t kLanSeedsEnough = 3;  // a member that has overheard so many does not ask
inline constexpr int kLanAnswersPerSecond = 16;

}  // namespace quern::gossip::limits

#endif  // QUERN_GOSSIP_SRC_DISCOVERY_DISCOVERY_LIMITS_H_
