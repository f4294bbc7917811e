// The limits and intervals of channels between processes.
//
// Constants only.

#ifndef QUERN_CHANNEL_WIRE_LIMITS_H_
#define QUERN_CHANNEL_WIRE_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern::channel::limits {

// A process lists its receivers in the metadata of its member, and takes at most half of that.
// A receiver counts kListingBytes and the name of its type.
inline constexpr size_t kListedBytesMax = 32u << 10;
inline constexpr size_t kListingBytes = 57;
inline constexpr size_t kListedReceiversMax = 512;

// One flow, which leads from a sender to a receiver.
inline constexpr size_t kCreditSlotsMax = 8192;
inline constexpr size_t kCreditBytesMax = 2u << 20;      // unless a single value is larger
inline constexpr size_t kUnhandledValuesMax = 1u << 16;  // accepted, and not yet acknowledged
inline constexpr size_t kChunkBytes = 64u << 10;         // the payload of one frame
inline constexpr size_t kChunksInFlightMax = 4;
inline constexpr size_t kFailuresMax = 32;  // errors of handlers that the sender has not confirmed

// One receiver.
inline constexpr size_t kReceivingFlowsMax = 1u << 14;
inline constexpr size_t kRememberedSequencesMax = 1u << 17;  // per sender, for effectively once

// A sender probes a flow that owes it an answer, with a pause that doubles between these two. It
// probes an idle flow after the longer one.
inline constexpr Duration kProbePauseMin = std::chrono::milliseconds(50);
inline constexpr Duration kProbePauseMax = std::chrono::seconds(3);
// A new sender waits this long for all of its receivers to answer, so that the fastest one does not
// get all of the first values.
inline constexpr Duration kFirstAnswersWait = std::chrono::milliseconds(50);
inline constexpr Duration kAnswerDelay =
    std::chrono::milliseconds(2);  // if no receipt waits for it

// Unused credit may be revoked after the first time if another sender has too little, and after the
// second one even if its holder has asked for it.
inline constexpr Duration kCreditIdle = std::chrono::milliseconds(20);
inline constexpr Duration kCreditLease = std::chrono::milliseconds(500);

// A silent sender counts as gone after the first time, and is forgotten after the second one.
inline constexpr Duration kSenderSilenceMax = std::chrono::seconds(30);
inline constexpr Duration kSenderRetention = std::chrono::minutes(10);

}  // namespace quern::channel::limits

#endif  // QUERN_CHANNEL_WIRE_LIMITS_H_
