// The limits and defaults of the exporter of spans.
//
// Constants only.

#ifndef QUERN_ADMIN_OTLP_LIMITS_H_
#define QUERN_ADMIN_OTLP_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::otlp_limits {

inline constexpr size_t kQueueBytesMax = 4u << 20;  // of waiting spans; further ones are dropped
inline constexpr size_t kBatchSpansMax = 512;       // in one request
inline constexpr size_t kBatchBytesMax = 1u << 20;  // of the spans of one request, in memory

inline constexpr Duration kDelayDefault = std::chrono::seconds(1);  // of a batch that is not full
inline constexpr Duration kTimeoutDefault = std::chrono::seconds(10);     // of one request
inline constexpr Duration kStopTimeoutDefault = std::chrono::seconds(2);  // of the last delivery

inline constexpr int kTriesMax = 7;  // for one batch
// The pause after the first failure of a batch. It doubles with each further one.
inline constexpr Duration kFirstPause = std::chrono::milliseconds(250);
inline constexpr Duration kRetryAfterMax = std::chrono::minutes(5);  // a longer Retry-After is cut
inline constexpr Duration kLogEvery = std::chrono::minutes(1);       // one warning in this time

inline constexpr size_t kUrlBytesMax = 2048;
inline constexpr size_t kHeadersFileBytesMax = 16u << 10;
inline constexpr size_t kAnswerBytesMax = 64u << 10;  // of a body; a longer one is ignored

}  // namespace quern::otlp_limits

#endif  // QUERN_ADMIN_OTLP_LIMITS_H_
