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

// Reads and writes that the locks of one node have under way. Further ones wait.
inline constexpr int kLockCallsMax = 128;

// The first waiter gets so long to take a free lock, or one renewal of the lease if that is shorter. Twice in
// this time, waiters and observers read their lock in case they have missed a change.
inline constexpr Duration kLockTurnMax = std::chrono::seconds(2);

// A node that leaves waits so long for the release of its locks, or a fifth of its lease if that is shorter.
inline constexpr Duration kLockLeaveGraceMax = std::chrono::seconds(10);

// The records of a lock are deleted when two reads, this far apart, show it free and unchanged.
inline constexpr Duration kLockRetireAfter = std::chrono::seconds(30);

// Elections that one node watches in the control plane. It only reads further ones.
inline constexpr int kElectionWatchesMax = 16;

// The sessions of other nodes that a node reads per second because they wait for global locks. The reads for
// holders do not count.
inline constexpr int kWaiterSessionReadsMax = 20;

// A node that knows more sessions of other nodes forgets those that no lock has named lately.
inline constexpr size_t kLockSessionsKept = 4'096;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_LOCK_LIMITS_H_
