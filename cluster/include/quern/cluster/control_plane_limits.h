// Limits of everything that talks to a control plane. Constants only.

#ifndef QUERN_CLUSTER_CONTROL_PLANE_LIMITS_H_
#define QUERN_CLUSTER_CONTROL_PLANE_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::cluster {

// The length of an escaped key. The longest grain kind and key fit even if every byte is escaped.
inline constexpr size_t kControlPlaneKeyBytesMax = 2048;

// Marks of past writes that a lease record keeps.
inline constexpr int kRecentWritesMax = 16;

// The longest lease of a node. The grains of a dead node may stay unavailable for that long.
inline constexpr Duration kLeaseLengthMax = std::chrono::hours(24 * 365);

// Space that a state leaves free below the store's value limit. The next owner's claim adds its
// name and the marks of older writes to the record, and must fit as well.
inline constexpr size_t kStateClaimBytes = 1024;

// Marks of writes overwritten by claims that the record of a grain's state keeps.
inline constexpr int kStateRecentWritesMax = 4;

// The longest single request for a small record. An operation makes several within its own timeout.
inline constexpr Duration kStoreAttemptMax = std::chrono::seconds(1);

// A write of a state gets that time once more for each so many bytes that its process is writing.
inline constexpr size_t kStoreBytesPerAttempt = 256 << 10;

// Claims, and listings on NATS, read about so many bytes at once. They begin with so many records.
inline constexpr size_t kStoreReadBytes = 4 << 20;
inline constexpr size_t kStoreFirstReads = 8;

// The pause between two requests while the store cannot be reached or returns stale records.
inline constexpr Duration kStoreBackoffMin = std::chrono::milliseconds(5);
inline constexpr Duration kStoreBackoffMax = std::chrono::milliseconds(200);

// An unknown outcome is investigated for at least this long, even past the caller's timeout, so
// that a process that was paused meanwhile still learns what became of its write.
inline constexpr Duration kStoreSettleGrace = std::chrono::seconds(1);

// The claims of grain state that one process has under way. Each one is followed by a save, and a
// store that is flooded with both answers none of them in time.
inline constexpr size_t kStateClaimsMax = 64;

// The census counts a new record after about this time, and other nodes read it as late again.
inline constexpr Duration kCensusLag = std::chrono::milliseconds(250);

// The ids of other stores whose place a store has taken, and that its census keeps.
inline constexpr int kCensusFormerIdsMax = 16;

// A store counts as failing when no call has succeeded for this long. An election of NATS is shorter.
inline constexpr Duration kStoreFailingAfter = std::chrono::seconds(10);

// A page of ControlPlane::Scan() ends at about so many records, or at kStoreReadBytes.
inline constexpr size_t kScanRecordsMax = 256;

// The records of ended grains wait so long, and are then deleted in batches of at most so many.
inline constexpr Duration kRetireDelay = std::chrono::milliseconds(500);
inline constexpr size_t kRetireBatchMax = 256;
// Records, or locks, that wait for their deletion in one process. Further ones are left to the sweep.
inline constexpr size_t kRetireQueueMax = 100'000;
// The coordinator looks for records that others have left behind: after each departure, and this often.
inline constexpr Duration kSweepEvery = std::chrono::hours(24);

// Grains whose last written record is remembered, which saves a read before the next save.
inline constexpr size_t kStateBasesMax = 100'000;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_CONTROL_PLANE_LIMITS_H_
