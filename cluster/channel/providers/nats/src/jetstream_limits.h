// The limits of the JetStream provider.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_LIMITS_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::jetstream {

// The time limit of one request, and the pause before a call is repeated.
inline constexpr Duration kRequestTimeout = std::chrono::seconds(2);
inline constexpr Duration kRetryPause = std::chrono::milliseconds(100);

// The settings of a stream are read again before a call if they are older, to notice an edit that would lose
// records.
inline constexpr Duration kSettingsAgeMax = std::chrono::seconds(5);

// How long a cluster that refuses three replicas gets for a third server that nothing names. A call
// waits meanwhile.
inline constexpr Duration kThirdServerGrace = std::chrono::seconds(1);

// A call waits this long for the answer of a stream with the same subjects behind a leaf link: before it creates a
// stream whose subjects have a subscriber, and at the first use of one in a domain that its subjects do not name.
inline constexpr Duration kTwinProbeTime = std::chrono::milliseconds(500);

// The wait of one pull. Without one, a pull could stay at the server for ever. The upper bound is
// the time after which a pull is repeated that a server has lost.
inline constexpr Duration kPullWaitMin = std::chrono::milliseconds(20);
inline constexpr Duration kPullWaitMax = std::chrono::seconds(5);

// The pauses after pulls that the server ends early and without records, one after the other.
inline constexpr Duration kEmptyPullPauseMin = std::chrono::milliseconds(1);
inline constexpr Duration kEmptyPullPauseMax = std::chrono::milliseconds(250);

// The bytes of one pull, unless one record may be larger. The server ends a connection for which
// 64 MiB are pending. The number is a prime, so that records of one size do not use it up exactly:
// nats-server 2.9 would end that pull without a status.
inline constexpr size_t kPullBytesMax = 2'097'143;

// If a pull gets no answer while many bytes arrive, the pulls of its connection take turns of about
// kCongestedPullBytes. That ends when no turn has taken kSlowTurnTime more than a round trip for
// kCongestionTime.
inline constexpr size_t kCongestedPullBytes = 512 << 10;
inline constexpr Duration kSlowTurnTime = std::chrono::milliseconds(100);
inline constexpr Duration kCongestionTime = std::chrono::seconds(10);

// Before a job is settled that was taken longer ago than this, or on an earlier connection, the
// stream has to show that it is still the job's. A job up to this size is simply read again.
inline constexpr Duration kLeaseTrustTime = std::chrono::seconds(2);
inline constexpr size_t kRereadBytesMax = 16 << 10;

// A job that is on its way when its pull is cancelled stays hidden for its whole visibility. So a pull
// for jobs lasts at least this long, in which a queue that is not empty answers it.
inline constexpr Duration kCancelGrace = std::chrono::milliseconds(100);

// A taker looks for stranded jobs at most this often. A job is stranded if it is still stored so long
// after its consumer has passed it.
inline constexpr Duration kSweepInterval = std::chrono::seconds(2);
inline constexpr Duration kSweepPause = std::chrono::milliseconds(500);

// A store that uses a log looks for records beyond its retention this often, or once per retention.
inline constexpr Duration kExpiryInterval = std::chrono::minutes(1);

// Inboxes that wait for the next pull, and for how long. Each has a thread of libnats.
inline constexpr size_t kIdlePullersMax = 256;
inline constexpr Duration kPullerIdleTime = std::chrono::seconds(10);

// The server removes the consumer of a log's reader that was not used for this long.
inline constexpr Duration kReaderInactiveTime = std::chrono::seconds(30);

// The positions that a listing reads at a time. The search for each may return a whole record.
inline constexpr size_t kListingBatch = 16;

inline constexpr int kWaitingPullsMax = 16'384;  // of all takers of one queue
inline constexpr size_t kPreparedMax = 4096;     // streams and consumers that are known to exist
inline constexpr size_t kBookmarksMax = 4096;    // of readers that are between two reads
inline constexpr size_t kReadableNameBytesMax = 32;

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_LIMITS_H_
