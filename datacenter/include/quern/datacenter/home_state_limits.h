// The limits of the state of grains whose home can fail over (docs/use/state-stores.md).

#ifndef QUERN_DATACENTER_HOME_STATE_LIMITS_H_
#define QUERN_DATACENTER_HOME_STATE_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::datacenter {

// The claims of state that one node has under way in the global control plane. Each takes two round
// trips, so at 80 ms a node takes over 3,200 grains per second.
inline constexpr size_t kGlobalStateClaimsMax = 512;

// The grains whose copy waits on one node. At this limit, claims and saves of mirrored kinds wait.
inline constexpr size_t kMirrorPendingMax = 20'000;
// The bytes of their states. At this limit, claims and saves of mirrored kinds wait, too.
inline constexpr size_t kMirrorPendingBytesMax = size_t{64} << 20;
// The copies that one node has under way.
inline constexpr size_t kMirrorCopiesMax = 512;
// The mirrored grains whose global record a node remembers. Their copy takes one round trip, not three.
inline constexpr size_t kMirrorRecordsCachedMax = 100'000;
// The time for each step of a copy.
inline constexpr Duration kMirrorTimeout = std::chrono::seconds(5);
// The pause after a copy has failed.
inline constexpr Duration kMirrorRetryPause = std::chrono::milliseconds(250);
// The parts in which a datacenter lists its mirrored states. A node holds one part in memory at a time.
inline constexpr size_t kMirrorShards = 32;
// The time for listing one of those parts.
inline constexpr Duration kMirrorListTimeout = std::chrono::seconds(30);

// Global grains of one node that have begun with waiting work and not written since. Beyond that, a wake-up
// from before a grain became global may stay in the own store.
inline constexpr size_t kFormerWakeUpsMax = 100'000;

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_HOME_STATE_LIMITS_H_
