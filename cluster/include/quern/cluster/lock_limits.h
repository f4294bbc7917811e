// Limits of locks, semaphores and elections. A test reaches each of them.

#ifndef QUERN_CLUSTER_LOCK_LIMITS_H_
#define QUERN_CLUSTER_LOCK_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::cluster {

// The name of a lock or an election, which may consist of any bytes.
inline constexpr size_t kLockNameBytesMax = 400;

// The value that a holder or a leader publishes.
inline constexpr size_t kLockValueBytesMax = 512;

// Holders of one shared lock or semaphore. Further ones wait.
inline constexpr int kLockHoldersMax = 1'024;

// Places in the queue of one lock, for one node and for all. Further callers wait in their node, in order,
// until there is room.
inline constexpr int kLockQueuePerNodeMax = 256;
inline constexpr int kLockQueueMax = 8'192;

// Calls that are less than this apart may get a lock in either order.
inline constexpr Duration kLockOrderSlack = std::chrono::milliseconds(2);

// Elections that one node watches in the control plane. It reads further ones twice per renewal of its lease.
inline constexpr int kElectionWatchesMax = 16;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_LOCK_LIMITS_H_
