// The limits of topics. The length of their names is in topic_name.h.
//
// Constants only.

#ifndef QUERN_CHANNEL_TOPIC_LIMITS_H_
#define QUERN_CHANNEL_TOPIC_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::topic_limits {

inline constexpr size_t kValueBytesMax = 1u << 20;     // encoded
inline constexpr size_t kSubscriptionsMax = 1u << 20;  // of one hub
inline constexpr size_t kDurableSubscriptionsMax = 256;
inline constexpr size_t kReadBatch = 64;  // records that a durable one holds beside its buffer
inline constexpr size_t kUnhandledMax = 1u << 16;  // messages between its position and its reading
inline constexpr size_t kListedMax = 256;          // patterns in metrics, and lines in a dump

// A durable one repeats a message that its actor or grain has not handled after a pause that doubles
// between these two, and warns after so many tries.
inline constexpr Duration kRedeliveryPauseMin = std::chrono::milliseconds(10);
inline constexpr Duration kRedeliveryPauseMax = std::chrono::seconds(2);
inline constexpr size_t kRedeliveryTriesQuiet = 10;

// Publishers stop this many records before they would remove an unread message of a name, or a quarter
// of the log if that is less. The rest is for the writes that other hubs have begun.
inline constexpr size_t kLogReserveMax = 1024;
// A hub that uses the log lists the names this often, and while a publisher waits, that often.
inline constexpr Duration kLogSurveyInterval = std::chrono::seconds(10);
inline constexpr Duration kLogSurveyPause = std::chrono::milliseconds(250);
// An open subscription saves its position at least this often, to show that its name is in use.
inline constexpr Duration kPositionRefreshInterval = std::chrono::minutes(1);
// An open subscription that the log's limits have overtaken is reported for this long.
inline constexpr Duration kOvertakenReportTime = std::chrono::hours(1);
// A name that has been closed for this long is reported, because it may fill the log.
inline constexpr Duration kUnusedNameTime = std::chrono::hours(7 * 24);

// The patterns in a member's metadata. Beyond these limits it announces fewer and wider ones.
inline constexpr size_t kInterestsMax = 128;
inline constexpr size_t kInterestBytesMax = 16u << 10;

// The stream to one member. Each entry counts kEntryOverheadBytes beside its own bytes.
inline constexpr size_t kStreamBytesMax = 4u << 20;  // unacknowledged; one entry may exceed it
inline constexpr size_t kWindowBytesMax = 1u << 20;  // of these, sent; the same
inline constexpr size_t kPacketBytes = 64u << 10;    // entries are batched up to this size
inline constexpr size_t kEntryOverheadBytes = 64;
inline constexpr size_t kHeaderBytesMax = 1024;  // of a packet with one entry, beside the value
inline constexpr size_t kLostTopicsMax = 256;    // further losses are told without their topic

// A stream without an acknowledgement is probed at this interval. After kSilenceMax, a full stream
// drops messages and no longer makes publishers wait.
inline constexpr Duration kProbeInterval = std::chrono::milliseconds(200);
inline constexpr Duration kSilenceMax = std::chrono::seconds(3);

// A stream is forgotten when its member has been failed, or silent without a pattern, for this long.
inline constexpr Duration kStreamRetention = std::chrono::minutes(10);
inline constexpr size_t kInboundStreamsMax = 16'384;  // the one that was idle longest is forgotten

// The bridges of two datacenters greet each other at this interval while one of them has subscribers. After
// kDatacenterSilenceMax without an answer, the subscribers count an interruption.
inline constexpr Duration kGreetingInterval = std::chrono::seconds(1);
inline constexpr Duration kDatacenterSilenceMax = std::chrono::seconds(10);
inline constexpr size_t kPublisherBytesMax = 256;  // of "datacenter/node"; a longer name is cut
// A hub knows the last message of at least so many publishers in other datacenters, to drop duplicates.
inline constexpr size_t kForeignPublishersMin = 16'384;

// Detach() waits this long for acknowledgements.
inline constexpr Duration kDetachWait = std::chrono::seconds(2);

// A subscription waits this long for one of the same name to end, before it is refused.
inline constexpr Duration kNameReleaseTimeout = std::chrono::seconds(2);

}  // namespace quern::topic_limits

#endif  // QUERN_CHANNEL_TOPIC_LIMITS_H_
