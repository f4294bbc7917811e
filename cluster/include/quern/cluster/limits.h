// The limits of the cluster protocol. A test reaches each of them.

#ifndef QUERN_CLUSTER_LIMITS_H_
#define QUERN_CLUSTER_LIMITS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::cluster {

// Members of one view. Further joins are refused.
inline constexpr size_t kMembersMax = 1024;

// The protocol levels that this version speaks (proto/README.md).
inline constexpr uint32_t kProtocolLevelMin = 5;
inline constexpr uint32_t kProtocolLevelMax = 6;

// The protocol level from which the schedules of global grains belong to their homes, once it is final.
inline constexpr uint32_t kHomeSchedulesLevel = 4;

// The default of the longest time that a member serves on a peer lease.
inline constexpr Duration kOutageMaxDefault = std::chrono::minutes(1);

// Partitions of the grain directory in a new cluster. The number never changes afterwards.
inline constexpr uint32_t kPartitionCount = 256;

// A view record that claims more partitions is rejected as corrupt.
inline constexpr uint32_t kPartitionCountMax = 1 << 16;

// Past writes remembered in the view, which let a joiner resolve an unknown outcome even if many
// others have joined since.
inline constexpr int kViewRecentWritesMax = 64;

// Renewals with unknown outcome that a lease holder remembers. An older one that is applied does
// not extend the lease.
inline constexpr size_t kUnsettledRenewalsMax = 16;

// How many live members regularly read the lease of each member.
inline constexpr int kLeaseObservers = 3;

// Own renewals that an observer remembers, to date other leases. If a lease lasts longer than that
// many renewals, other observers have to watch it.
inline constexpr size_t kOwnRenewalsMax = 1024;

// Compare-and-set attempts for one change of the view before it fails with UNAVAILABLE.
inline constexpr int kViewWriteAttemptsMax = 200;

// Probes of an address after its session has ended, before the evidence is dropped as inconclusive.
inline constexpr int kExitProbesMax = 10;

// Attempts to evict a member whose exit is proved. The proof is renewed before each.
inline constexpr int kProvedEvictionsMax = 3;

// Reads of the view record after a higher version was mentioned. Then the next mention starts over.
inline constexpr int kViewFetchesMax = 20;

// Ended activations whose epochs a host remembers by grain. For forgotten ones, a common minimum
// applies.
inline constexpr size_t kEndedActivationsMax = 100'000;

// Failed activations whose reasons a host remembers, in case its answer gets lost.
inline constexpr size_t kFailedActivationsMax = 1'000;

// Grains being located by one caller, and locate requests waiting at one owner.
inline constexpr size_t kLocatesWaitingMax = 1'000'000;

// Messages held until the view that they refer to has been fetched.
inline constexpr size_t kHeldMessagesMax = 10'000;

// Activations in one report. So many are certain to fit into a message of 4 MiB.
inline constexpr size_t kReportActivationsMax = 4'000;

// Ended activations that a host reports at a time, until their owner has confirmed.
inline constexpr size_t kUnregistersMax = 100'000;

// Hosts that an owner tries for one placement before it fails the callers.
inline constexpr int kPlacementAttemptsMax = 3;

// Grains that a node gives up per second after a join, or while it is drained.
inline constexpr int kMovesPerSecondDefault = 1'000;

// The time after the last join at which grains begin to move, so that several joins cause one move.
inline constexpr Duration kMoveDelay = std::chrono::seconds(2);

// Announced moves that an owner remembers. Further grains are placed by the strategy of their kind.
inline constexpr size_t kAnnouncedMovesMax = 100'000;

// How long an owner uses the load that a member has reported.
inline constexpr Duration kLoadLifetime = std::chrono::seconds(1);

// How often a node writes the changes of its list of eager grains, and the size of one such record.
inline constexpr Duration kEagerWriteEvery = std::chrono::seconds(1);
inline constexpr size_t kEagerRecordBytesMax = 256u << 10;

// Eager grains of a lost node that are being activated at one time.
inline constexpr size_t kEagerRestoresMax = 512;

// The longest pause before an eager grain that keeps failing is activated again.
inline constexpr Duration kEagerRetryPauseMax = std::chrono::seconds(30);

// Kinds without a host that an owner remembers. Calls to others fail with NOT_FOUND.
inline constexpr size_t kKnownKindsMax = 10'000;

// Actors of one member that another member watches.
inline constexpr size_t kWatchesPerPeerMax = 100'000;

// Ended actors in one message to a member that watches them.
inline constexpr size_t kActorsEndedMax = 1'000;

// Message types that a request to find an actor may name.
inline constexpr size_t kFindMessagesMax = 1'024;

// Attempts to watch an actor of a process that is in no view known here, before it counts as lost.
inline constexpr int kUnknownPeerTriesMax = 5;

// Shards of a LocationCache. A power of two.
inline constexpr size_t kLocationShards = 64;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_LIMITS_H_
