// Every bound of reliable delivery and work pulling, by name. Where a bound can be set by an option,
// this is the default.

#ifndef QUERN_DELIVERY_LIMITS_H_
#define QUERN_DELIVERY_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/channel/limits.h"
#include "quern/runtime/clock.h"

namespace quern {

// Unconfirmed messages of one producer. A message counts with kWindowEntryBytes beside its own.
inline constexpr size_t kWindowDefault = 1024;
inline constexpr size_t kWindowMax = size_t{1} << 20;
inline constexpr size_t kWindowBytesDefault = 4 * 1024 * 1024;
inline constexpr size_t kWindowEntryBytes = 8;
// An encoded message has to fit into one message between nodes, together with its batch.
inline constexpr size_t kReliableMessageBytesMax = 3 * 1024 * 1024;
// A durable window is one record of a state store, which may take less than 1 MiB.
inline constexpr size_t kDurableWindowBytesMax = 512 * 1024;
inline constexpr size_t kDurableMessageBytesMax = 256 * 1024;
// Confirmed messages stay in that record for this long, unless new ones cause a write.
inline constexpr Duration kDurableTrimDelay = std::chrono::milliseconds(100);
// The write of a grain's durable producer waits at most this long for the wake-up entry of that grain.
inline constexpr Duration kProducerWakeUpTimeout = std::chrono::seconds(1);

inline constexpr size_t kBatchMessagesFirst = 16;  // it doubles while the consumer is quick
inline constexpr size_t kBatchMessagesMax = 512;
inline constexpr size_t kBatchBytesMax = 256 * 1024;  // a larger message travels alone
inline constexpr size_t kRefusalBytesMax = 1024;      // of the reason why a consumer refuses

inline constexpr Duration kConfirmTimeoutDefault = std::chrono::seconds(5);
inline constexpr int kMessageTriesDefault = 5;
inline constexpr Duration kProducerLingerDefault = std::chrono::minutes(1);
// The pause after a failure doubles between these two.
inline constexpr Duration kResendPauseMin = std::chrono::milliseconds(10);
inline constexpr Duration kResendPauseMax = std::chrono::seconds(2);

// A mark is open while its sender may repeat a message. Beside those, a consumer remembers so many others.
inline constexpr size_t kMarksDefault = 1024;
inline constexpr size_t kMarksCloseFrom =
    256;  // with more open marks, it asks senders to close theirs
inline constexpr size_t kMarksOpenMax = 8192;  // further senders wait
// With more than kMarksDefault open marks, those expire whose senders have been silent for this long.
inline constexpr Duration kMarkSilenceMax = std::chrono::hours(7 * 24);

inline constexpr size_t kPoolJobsDefault = 1024;  // waiting and running
inline constexpr size_t kPoolJobsMax = size_t{1} << 20;
inline constexpr size_t kPoolWorkersMax = 4096;
inline constexpr int kWorkerSlotsMax = 1024;
// A worker that has lost its pool looks for it with pauses that double between these two.
inline constexpr Duration kRejoinPauseMin = std::chrono::milliseconds(250);
inline constexpr Duration kRejoinPauseMax = std::chrono::seconds(5);
inline constexpr int kRejoinsByAddressMax =
    40;  // for a pool without a name, which has no successor
inline constexpr size_t kJoinsPerWorkerMax =
    8;  // the removal of a worker revokes so many of its latest joins
inline constexpr int kJobTriesDefault = 3;
inline constexpr Duration kJobTimeoutDefault = std::chrono::minutes(1);
inline constexpr Duration kJobParkAfterDefault = std::chrono::minutes(10);

inline constexpr size_t kDeliveryWaitersMax = 4096;  // callers that wait for one producer or pool
inline constexpr size_t kDeliveryDumpLinesMax = 1000;

}  // namespace quern

#endif  // QUERN_DELIVERY_LIMITS_H_
