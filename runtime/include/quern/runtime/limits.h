// Every bound of the runtime, by name. Where a bound can be set by an option, this is the default.

#ifndef QUERN_RUNTIME_LIMITS_H_
#define QUERN_RUNTIME_LIMITS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern {

inline constexpr size_t kMessageBytesMax = 4096;    // sizeof a message or reply; allocate the rest
inline constexpr size_t kMessageAlignmentMax = 16;  // of a message
inline constexpr int kTurnMessagesMax = 32;         // then the actor goes to the back of the queue
inline constexpr int kTurnMessagesLimit = 65536;    // the option's own maximum
inline constexpr Duration kTurnTimeMax = std::chrono::milliseconds(1);
inline constexpr Duration kAskTimeoutDefault = std::chrono::seconds(5);
inline constexpr int kCallChainMax = 32;   // asks that wait on one another
inline constexpr size_t kHeadersMax = 32;  // of one message
inline constexpr size_t kHeaderNameBytesMax = 64;
inline constexpr size_t kHeadersBytesMax = 8192;  // all names and values of one message
inline constexpr size_t kActorNameBytesMax = 255;
inline constexpr size_t kChildrenGoneMax = 7;  // ended children that are removed together
// Handlers per worker that may wait at the same time; fewer if the kernel's vm.max_map_count is too
// small for this many on all workers. Beyond that, messages whose handlers are known to wait are
// held back until a handler has ended. Stops, timers and the asks of waiting handlers continue:
// each link of a call chain may use another kRunnersMax / kRunnersChainShare.
inline constexpr size_t kRunnersMax = 4096;
inline constexpr size_t kRunnersChainShare = 128;
inline constexpr size_t kRunnersIdleMax = 64;  // kept for reuse, per worker
// Stack of a handler, unless SystemOptions::handler_stack_bytes says otherwise.
inline constexpr size_t kRunnerStackBytes = 8 * 1024 * 1024;
inline constexpr size_t kRunnerStackBytesMin = 64 * 1024;
inline constexpr size_t kRunnerStackBytesMax = 1024 * 1024 * 1024;
inline constexpr size_t kSanitizedRunnerStackBytes = 256 * 1024;  // minimum with a sanitizer
inline constexpr int kRestartsMax = 10;       // within kRestartWindow, then stop
inline constexpr int kRareFailureAfter = 10;  // handled messages; the restarts begin anew
inline constexpr Duration kRestartWindow = std::chrono::minutes(1);
inline constexpr Duration kRestartBackoffMin = std::chrono::milliseconds(50);
inline constexpr Duration kRestartBackoffMax = std::chrono::seconds(30);
inline constexpr size_t kWatchesPerActorMax = 65536;
inline constexpr size_t kRefBytesMax = 64 * 1024;  // of one encoded Ref
inline constexpr size_t kOwnAddressesMax = 64;  // of a process that joins clusters again and again
inline constexpr Duration kActivityTouchEvery = std::chrono::milliseconds(100);  // of a cell
inline constexpr size_t kSupervisorRulesMax = 64;  // of one Supervisor
inline constexpr int kStartTriesDefault = 5;       // of the first start
inline constexpr Duration kStartTimeoutDefault = std::chrono::seconds(10);
inline constexpr size_t kTimersPerActorMax = UINT32_MAX;  // so only memory limits them
inline constexpr size_t kPipesPerActorMax = 1024;
inline constexpr int kStatesStackedMax = 64;     // behaviours of one actor, by BecomeStacked()
inline constexpr int kBreakerBucketsMax = 1024;  // of a CircuitBreaker's window
inline constexpr size_t kRouteesMax = 1024;      // of one router
inline constexpr int kVirtualNodesMax = 1024;    // of a routee on the hash ring
inline constexpr int kTimerCatchUpMax = 100;     // missed ticks that a fixed rate catches up on
inline constexpr Duration kTimerDelayMax = std::chrono::hours(24 * 365 * 100);
inline constexpr Duration kCronRecheck = std::chrono::minutes(10);  // the wall clock may be set
inline constexpr size_t kDeadLettersKeptDefault = 256;
inline constexpr size_t kDeadLettersKeptMax = 65536;
inline constexpr size_t kDeadLetterGroupsMax = 64;  // distinguished in the log
inline constexpr size_t kFairSendersMax = 1024;     // with a queue each; the rest share one
inline constexpr Duration kDeadLetterLogEvery = std::chrono::seconds(10);  // per group
inline constexpr size_t kEventQueueDefault = 1024;  // events that a subscription keeps
inline constexpr size_t kEventQueueMax = 1u << 20;
inline constexpr size_t kEventSubscriptionsMax = 1u << 20;  // per system
inline constexpr size_t kSenderEpochsMax = 65536;    // grains whose highest epoch is remembered
inline constexpr size_t kEndedEpochsMax = 65536;     // grains that were here, with their last epoch
inline constexpr size_t kGrainWaitingMax = 100'000;  // messages for a grain that deactivates
// Rounds in which a stopping system deactivates its grains, which may activate each other again.
inline constexpr int kGrainStopRoundsMax = 16;
inline constexpr Duration kGrainIdleDefault = std::chrono::minutes(2);
inline constexpr Duration kNeverIdle = Duration::max();
inline constexpr int kStatelessWorkersMax = 1024;  // per identity
inline constexpr size_t kGrainPageDefault = 1000;  // of System::ListGrains
inline constexpr size_t kGrainPageMax = 10'000;
inline constexpr Duration kStateTimeoutDefault = std::chrono::seconds(5);
// With so many replies and messages waiting for its saves, a grain takes no further message.
inline constexpr size_t kHeldOutputsMax = 4096;
inline constexpr size_t kLocalReadsBytesMax = 64 * 1024 * 1024;  // kept for AskOptions::max_age
inline constexpr size_t kLocalReadBytesMax = 1024 * 1024;  // a larger message or reply is not kept
inline constexpr int kActivateTriesDefault = 1;            // the next call tries again anyway
inline constexpr int kActivateTriesMax = 100;
inline constexpr Duration kActivateTimeoutDefault = std::chrono::seconds(10);
inline constexpr size_t kMagazineEnvelopes = 256;  // per size class and worker
inline constexpr size_t kDepotMagazinesMax = 64;   // per size class, shared by the workers
inline constexpr size_t kTrimMagazines = 256;  // freed ones after which the kernel gets memory back
inline constexpr size_t kWorkersMax = 256;
inline constexpr size_t kDispatchersMax = 64;
inline constexpr size_t kStealCellsMax = 16;   // actors per steal by an idle worker
inline constexpr size_t kSpareWorkersMax = 4;  // run while handlers hold all the others
inline constexpr Duration kWatchdogDefault = std::chrono::seconds(1);
inline constexpr size_t kMetricClassesMax = 64;      // distinguished in the metrics
inline constexpr uint64_t kMetricSampleEvery = 64;   // turns of a worker; a power of two
inline constexpr uint64_t kWaitSampleEvery = 256;    // turns; a multiple of the former
inline constexpr uint64_t kStackSampleEvery = 1024;  // samples of a class, after the first ones
inline constexpr size_t kMailboxCountMax = 10'000;   // further messages are not counted
inline constexpr size_t kMailboxSampleMax = 64;      // likewise in the metrics, which count often
inline constexpr size_t kDumpActorsMax = 100'000;
inline constexpr Duration kStopTimeoutDefault = std::chrono::minutes(1);
inline constexpr size_t kShutdownHooksMax = 1024;
inline constexpr size_t kListActorsMax = 10'000;  // per page
inline constexpr int kOffloadThreadsDefault = 32;
inline constexpr int kOffloadThreadsMax = 1024;
inline constexpr size_t kOffloadQueueDefault = 1024;
inline constexpr size_t kOffloadQueueMax = 1u << 20;
inline constexpr Duration kOffloadIdleMax = std::chrono::seconds(10);  // then a thread ends
// A network router answers within the timeout that it was given. After this much longer, it counts
// as silent.
inline constexpr Duration kRouterGrace = std::chrono::seconds(1);
inline constexpr int kCodecDepthMax = 100;  // structs within structs that a derived codec reads
// The fields of a struct and of all types within it, as its layout names them, and those types.
inline constexpr size_t kLayoutFieldsMax = 16384;
// Memory for the elements of a value that a derived codec decodes; 64 times its encoded size if
// that is more.
inline constexpr size_t kDecodedBytesMax = 128 * 1024 * 1024;

}  // namespace quern

#endif  // QUERN_RUNTIME_LIMITS_H_
