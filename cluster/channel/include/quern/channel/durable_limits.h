// The limits of durable queues and logs.
//
// Constants only.

#ifndef QUERN_CHANNEL_DURABLE_LIMITS_H_
#define QUERN_CHANNEL_DURABLE_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::durable_limits {

inline constexpr size_t kNameBytesMax = 255;     // of a queue, log, topic, type, id or subscriber
inline constexpr size_t kReasonBytesMax = 1024;  // of a dead letter; a longer text is cut
inline constexpr size_t kBatchMax = 256;         // records in one answer
inline constexpr size_t kCallsMax = 1 << 16;     // in progress in one store
inline constexpr size_t kPrefetchMax = 1024;     // jobs that one receiver holds

// A stored record has at most so many bytes beside its value.
inline constexpr size_t kRecordOverheadBytes = 4096;

// A store remembers the id of a record for this long, and drops records that repeat it.
inline constexpr Duration kDuplicateWindow = std::chrono::minutes(2);

inline constexpr Duration kVisibilityMin = std::chrono::milliseconds(100);
inline constexpr Duration kVisibilityMax = std::chrono::hours(24);  // also of a delay
inline constexpr Duration kRetentionMin = std::chrono::milliseconds(100);

// Receivers and subscribers ask the store for records with this wait, and pause after a failure.
inline constexpr Duration kPollWait = std::chrono::seconds(5);
inline constexpr Duration kFailurePause = std::chrono::milliseconds(250);

// The time limit of the calls that a receiver or a subscriber makes by itself.
inline constexpr Duration kCallTimeout = std::chrono::seconds(5);

// A job that fails with a transient error is postponed, with exponential backoff from its retry_delay
// up to this delay. A receiver logs that at most once per kParkedLogInterval.
inline constexpr Duration kPostponementMax = std::chrono::seconds(10);
// The timeouts of a job count as tries once it has done nothing else for this long.
inline constexpr Duration kJobTimeoutsFreeFor = std::chrono::hours(1);
// The tries of a job whose deliveries alternate between transient errors and no result, as in a crash.
inline constexpr int kJobTriesUnsettledMax = 10;
// Postponed jobs that a receiver holds beyond its prefetch, because their queue takes no copy.
inline constexpr size_t kRestingJobsMax = 64;

// A System counts its parked messages, and logs that it parks one or fails to, at most this often.
inline constexpr Duration kParkedCountInterval = std::chrono::seconds(5);
inline constexpr Duration kParkedLogInterval = std::chrono::minutes(1);

// A hub that stops waits this long for the answers to its last writes.
inline constexpr Duration kStopWait = std::chrono::seconds(2);

}  // namespace quern::durable_limits

#endif  // QUERN_CHANNEL_DURABLE_LIMITS_H_
