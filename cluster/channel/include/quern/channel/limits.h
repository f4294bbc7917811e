// The limits and defaults of channels within one process.

#ifndef QUERN_CHANNEL_LIMITS_H_
#define QUERN_CHANNEL_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern {

// The default of the options that limit the tries of a message. A message that keeps failing is given
// up only if something takes it: a callback, or the dead letters of a store. Else it is tried again.
inline constexpr int kTriesAutomatic = 2'147'483'647;  // the largest int
// The tries of a durable job by default.
inline constexpr int kDurableTriesDefault = 3;
// The visibility of a durable job by default, and for how long it is then extended while the job runs.
inline constexpr Duration kDurableVisibilityDefault = std::chrono::seconds(30);
inline constexpr Duration kDurableExtensionDefault = std::chrono::hours(1);

inline constexpr size_t kChannelNameBytesMax = 255;
inline constexpr size_t kChannelsMax = 4096;     // names that are open in one hub
inline constexpr size_t kChannelEndsMax = 4096;  // results of Receive(), or of Send(), for one name
inline constexpr size_t kChannelBufferMax = 1u << 24;      // values; memory is taken as they come
inline constexpr size_t kChannelValueBytesMax = 4u << 20;  // encoded, if it may leave the process
inline constexpr size_t kCloseReasonBytesMax = 1024;       // a longer text is cut
inline constexpr size_t kChannelMetricNamesMax = 256;      // further channels share "(others)"

inline constexpr size_t kChannelBufferDefault = 64;
inline constexpr size_t kChannelBufferBytesDefault = 8u << 20;
inline constexpr Duration kChannelSendTimeoutDefault = std::chrono::minutes(2);

// How long a hub that stops waits for the outcomes of values that are on their way to other nodes.
inline constexpr Duration kChannelStopTimeout = std::chrono::seconds(1);

// How long the sends of a stopping actor still wait for credit from other nodes, and how long each
// then waits for the network to give its value up.
inline constexpr Duration kChannelSendGrace = std::chrono::milliseconds(500);
inline constexpr Duration kChannelWithdrawalTimeout = std::chrono::milliseconds(100);

// How long a System that stops lets actors finish the values of their Feeds that need an
// acknowledgement. They get at most half of the time that the stop has left.
inline constexpr Duration kFeedFinishTimeout = std::chrono::seconds(5);

// The pause of a Feed after its actor has refused a value.
inline constexpr Duration kFeedPause = std::chrono::milliseconds(10);

// The time without progress after which a Feed, a producer or an outbox counts as stalled.
inline constexpr Duration kStalledWarningAfter = std::chrono::seconds(10);

// How often a Select looks at a quern::StopToken, which cannot wake it.
inline constexpr Duration kSelectPollEvery = std::chrono::milliseconds(20);

}  // namespace quern

#endif  // QUERN_CHANNEL_LIMITS_H_
