// Limits of the orderly stop of a node (docs/operate/stopping.md).

#ifndef QUERN_NODE_SRC_STOP_STOP_LIMITS_H_
#define QUERN_NODE_SRC_STOP_STOP_LIMITS_H_

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"
#include "quern/runtime/limits.h"

namespace quern::internal {

// A stop waits at most this long for the receivers of outboxes to confirm their messages.
inline constexpr Duration kStopOutboxWaitMax = std::chrono::seconds(1);
// A stop waits this long for the mailboxes of a kind that another member hosts, and on its oldest host twice as long.
inline constexpr Duration kStopMovableWait = std::chrono::milliseconds(500);
// A stop waits at least this long for the last handler of a grain, before the node begins to leave.
inline constexpr Duration kStopLastHandlerWait = std::chrono::milliseconds(500);
// Before its actors stop, a node waits this long for its peers to refuse further tells to them.
inline constexpr Duration kStopNoticeWait = std::chrono::milliseconds(500);
// A stop follows the messages that accepted work causes for this many rounds at a time.
inline constexpr int kStopRoundsMax = 8;
// Further rounds may begin for an eighth of the budget, up to this time, or for a longer stop_handler_timeout.
inline constexpr Duration kStopRoundsWithin = std::chrono::minutes(1);
// The last tenth of stop_timeout, but at most this much, is kept for the program to report an error.
inline constexpr Duration kStopReserveMax = std::chrono::seconds(1);
// A signal waits this long for the program to reach RunUntilSignal(). Then the node stops by itself.
inline constexpr Duration kSignalGrace = std::chrono::seconds(1);
// A stop never ends the process sooner than this, however short stop_timeout is.
inline constexpr Duration kStopExitAfterMin = std::chrono::seconds(1);
// Grains end as fast as their store saves. A leave may take this long per hundred, or else one lease.
inline constexpr Duration kLeavePerHundredGrains = std::chrono::seconds(1);
// With a stop_timeout above its default, a leave may take this long per grain instead.
inline constexpr Duration kPatientLeavePerGrain = std::chrono::seconds(1);

// Returns the time that a leave may take if the stop has that much. Handlers get half of it, so a
// stop_handler_timeout above its default extends it.
inline Duration LeaveLimit(Duration lease, size_t grains, Duration handler_timeout,
                           Duration stop_timeout) {
  const bool is_raised = handler_timeout > std::chrono::seconds(5);
  const auto count = static_cast<int64_t>(grains);
  const Duration for_saves = stop_timeout > kStopTimeoutDefault
                                 ? count * kPatientLeavePerGrain
                                 : count / 100 * kLeavePerHundredGrains;
  return std::max(
      {lease, for_saves,
       is_raised ? 2 * std::min(handler_timeout, Duration::max() / 4) : Duration::zero()});
}

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STOP_STOP_LIMITS_H_
