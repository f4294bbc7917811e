// The bounds of calls to the grains of a cluster, at the caller.

#ifndef QUERN_CLUSTER_CALL_LIMITS_H_
#define QUERN_CLUSTER_CALL_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::cluster {

// Calls of one process that wait until one grain is located. More fail with RESOURCE_EXHAUSTED.
inline constexpr size_t kCallsWaitingPerGrainMax = 100'000;

// Memory of the tells of one process that wait until grains are located whose kinds it does not host. Beyond it, a
// tell returns kFull, except for the first few small ones per grain.
inline constexpr size_t kTellsWaitingBytesMax = size_t{256} << 20;

// Locations of grains that a caller remembers.
inline constexpr size_t kLocationsMax = 1'000'000;

// Times that a call follows a grain that has moved without a pause. Then it backs off, until its deadline.
inline constexpr int kCallRedirectsMax = 3;

// A tell is dropped if its grain has not been located after this time.
inline constexpr Duration kTellPatience = std::chrono::seconds(30);

// Time for which the next activation of a grain waits for a receiver of its former tells that does not become
// active. They then wait in its mailbox, or on the sender's node, which keeps the sender. It waits one lease for a
// slow node or network.
inline constexpr Duration kSenderFlushTimeout = std::chrono::seconds(2);

// Pairs of a grain and the receiver of its tells that a node remembers for that, at least.
inline constexpr size_t kRecentTellsMax = 131'072;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_CALL_LIMITS_H_
