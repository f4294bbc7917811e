// The times within which publishers learn of a changed interest, and their earlier messages arrive. A
// former host or bridge continues for so long beside the next one. Constants only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_NEWS_TIME_H_
#define QUERN_CHANNEL_SRC_TOPIC_NEWS_TIME_H_

#include <chrono>

#include "quern/runtime/clock.h"

namespace quern::topic {

// Ten rounds of gossip with the default timing.
inline constexpr Duration kNewsTime = std::chrono::seconds(1);
// Gossip in two datacenters, and a greeting between them.
inline constexpr Duration kForeignNewsTime = std::chrono::milliseconds(2500);

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_NEWS_TIME_H_
