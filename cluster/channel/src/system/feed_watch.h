// The watch of a feed is an actor that ends the feed when its target has stopped, and warns when the feed
// stands still. The actor of the feed cannot do that itself, because it waits in its handler. An idle feed
// has no timer.

#ifndef QUERN_CHANNEL_SRC_SYSTEM_FEED_WATCH_H_
#define QUERN_CHANNEL_SRC_SYSTEM_FEED_WATCH_H_

#include <chrono>
#include <memory>

#include "quern/runtime/context.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"
#include "system/feed_state.h"

namespace quern::channel {

// A feed warns of a value that has had no answer for this long. Each warning doubles the time, so
// that an actor which is always slow causes only a few.
inline constexpr Duration kFeedPatienceMin = std::chrono::seconds(5);

// Starts the timer of the watch (feed_state.h).
struct CheckProgress {};
struct WatchApi : Protocol<void(CheckProgress)> {};

// Spawns the watch as a child of the calling actor, which is `feed`.
StatusOr<Ref<WatchApi>> SpawnFeedWatch(Context& context, std::shared_ptr<FeedState> state,
                                       internal::CellPtr<internal::Cell> target,
                                       internal::CellPtr<internal::Cell> feed);

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_SYSTEM_FEED_WATCH_H_
