// The limits of the NATS provider.

#ifndef QUERN_CLUSTER_SRC_NATS_LIMITS_H_
#define QUERN_CLUSTER_SRC_NATS_LIMITS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::cluster {

// Requests sent but not answered; further ones are queued. Servers from 2.11 on refuse writes while
// a stream has more than 10,000 messages that are not stored yet.
inline constexpr size_t kNatsInFlightMax = 4096;

// The first pause before a write is repeated that conflicted with another one in progress on the
// same record. It doubles each time.
inline constexpr Duration kNatsBusyPauseMin = std::chrono::milliseconds(2);

// After a refusal that may come from a former leader of a replicated stream, the answer of the
// present one is awaited for this long.
inline constexpr Duration kNatsSecondAnswerTimeout = std::chrono::milliseconds(500);

// Size of a message, whatever the server's max_payload. Its file store cannot read a record above
// 32 MiB, which includes the subject, and servers before 2.11.2 acknowledge such a write all the
// same (nats-server, server/filestore.go, rlBadThresh).
inline constexpr size_t kNatsPayloadBytesMax = (32 << 20) - 4096;

// Upper bound for the size of a write's headers.
inline constexpr size_t kNatsHeaderBytesMax = 512;

// If the leader of a replicated stream reports a lower sequence than before, it is asked so many
// more times, at this interval, before that counts as a loss, because a former leader may have
// answered.
inline constexpr int kNatsBehindTriesMax = 15;
inline constexpr Duration kNatsBehindPause = std::chrono::seconds(1);

// A bucket whose calls fail is checked after this time, in case it is gone.
inline constexpr Duration kNatsDoubtPause = std::chrono::seconds(1);

// Queued requests; further ones are refused unsent.
inline constexpr size_t kNatsBacklogMax = 65'536;

// The pause between attempts to reach a server. Up to a quarter is taken off at random. It grows
// while a server answers and refuses, or while connections end sooner than kNatsLinkLasting.
inline constexpr Duration kNatsRedialPauseMin = std::chrono::milliseconds(50);
inline constexpr Duration kNatsRedialPauseMax = std::chrono::seconds(1);
inline constexpr Duration kNatsLinkLasting = std::chrono::seconds(5);

// A connection that has not answered this many pings, sent at this interval, is given up.
inline constexpr int64_t kNatsPingIntervalMs = 2000;
inline constexpr int kNatsPingsOutMax = 2;

// A connection moves to another server when all its requests have failed for this long. A server that
// is cut off from the others of its cluster still answers pings.
inline constexpr Duration kNatsUnservedMax = std::chrono::seconds(5);

// The wait for the first greeting of several servers. Servers that follow within half of its time, or within
// kNatsNearEnough, count as equally near.
inline constexpr Duration kNatsNearestTimeout = std::chrono::milliseconds(700);
inline constexpr Duration kNatsNearEnough = std::chrono::milliseconds(4);

// A connection whose round trip exceeds kNatsNearEnough looks for a nearer server at this interval, which doubles.
inline constexpr Duration kNatsNearerPauseMin = std::chrono::seconds(2);
inline constexpr Duration kNatsNearerPauseMax = std::chrono::minutes(1);

// The pause after a leader was asked to move. It doubles, and begins again after the longest one without a move.
inline constexpr Duration kNatsLeaderPauseMin = std::chrono::seconds(10);
inline constexpr Duration kNatsLeaderPauseMax = std::chrono::minutes(30);

// A replica may lead only if its leader has heard from it within this time. Heartbeats come once per second.
inline constexpr Duration kNatsReplicaSilenceMax = std::chrono::milliseconds(2500);

// A connection is given up if one message cannot be written within this time.
inline constexpr int64_t kNatsWriteDeadlineMs = 2000;
inline constexpr int64_t kNatsDialTimeoutMs = 2000;

// A server that has not finished the login, with a TLS handshake before it, by then is given up.
inline constexpr Duration kNatsLoginTimeout = std::chrono::seconds(3);

// Size of a file with certificates, a key or credentials. The bundle of a system's authorities has
// about 250 KB.
inline constexpr size_t kNatsFileBytesMax = 1 << 20;

// How long to wait for a server's greeting, when its version matters.
inline constexpr Duration kNatsGreetingTimeout = std::chrono::milliseconds(500);

// Time limit for creating a stream or reading its configuration, to what it grows with the failures at
// a start, and the pause before the next attempt.
inline constexpr int64_t kNatsSetupTryMs = 1000;
inline constexpr int64_t kNatsSetupTryMaxMs = 3000;
inline constexpr Duration kNatsSetupPause = std::chrono::milliseconds(100);

// How long a cluster that refuses three replicas gets for a third server that nothing names.
inline constexpr Duration kNatsThirdServerGrace = std::chrono::seconds(5);

// Buckets with too few replicas are read again at this interval.
inline constexpr Duration kNatsReplicaAuditPause = std::chrono::seconds(5);

// The settings of each bucket are read at this interval, to notice an edit that would lose records.
inline constexpr Duration kNatsSettingsAuditPause = std::chrono::seconds(3);

// Reads in progress for one listing. The number is small because a server drops the requests of all
// clients when 10,000 are queued (nats-server, server/jetstream_api.go,
// JSDefaultRequestQueueLimit).
inline constexpr size_t kNatsListingInFlightMax = 64;

// Time limit of one read for a watch, and the pause before it is repeated. The pause doubles, and
// up to a quarter is taken off at random.
inline constexpr Duration kNatsReadTryTime = std::chrono::seconds(2);
inline constexpr Duration kNatsReadPauseMin = std::chrono::milliseconds(50);
inline constexpr Duration kNatsReadPauseMax = std::chrono::seconds(2);

// If the thread wakes up this much too late, the process was probably paused. Answers that arrived
// meanwhile are then processed before anything is considered late.
inline constexpr Duration kNatsPauseSuspected = std::chrono::milliseconds(400);
inline constexpr Duration kNatsPauseGrace = std::chrono::milliseconds(250);

// Leases expire after this many lease lengths.
inline constexpr int kNatsLeaseAges = 10;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_LIMITS_H_
