// Every bound of schedules and of the outbox, by name.

#ifndef QUERN_SCHEDULE_LIMITS_H_
#define QUERN_SCHEDULE_LIMITS_H_

#include <chrono>
#include <cstddef>

#include "quern/runtime/clock.h"

namespace quern {

inline constexpr size_t kScheduleNameBytesMax = 200;
inline constexpr size_t kScheduleDataBytesMax = 4096;
inline constexpr size_t kScheduleCronBytesMax = 512;  // the expression and the zone together
// Each tick costs a write to the state store.
inline constexpr Duration kSchedulePeriodMin = std::chrono::milliseconds(100);
// The longest delay or period, and how far ahead a due time may be.
inline constexpr Duration kScheduleDelayMax = std::chrono::hours(24 * 365 * 100);

// The schedules of one receiver are in one shard. Stored records depend on the number of shards.
inline constexpr size_t kScheduleShards = 16;
inline constexpr size_t kSchedulesPerPage = 64;  // a page is one record of the state store
inline constexpr size_t kSchedulesPerShardMax = 131'072;
// On a store with rows, a page leaves memory if nothing in it is due within the first of these times. It is
// loaded the second one before its next tick, and stays for the third one after a load or a change of it.
inline constexpr Duration kScheduleUnloadAhead = std::chrono::minutes(10);
inline constexpr Duration kScheduleLoadAhead = std::chrono::minutes(2);
inline constexpr Duration kSchedulePageStay = std::chrono::minutes(1);
// Each node calls each shard this often. That activates it, and makes it read the wall clock.
inline constexpr Duration kScheduleShardCallEvery = std::chrono::seconds(5);
// A new schedule begins after the ticks that were sent, if the clock is behind them by at most this.
inline constexpr Duration kScheduleClockSkewMax = std::chrono::minutes(1);
// A schedule waits out a step back of the clock that is no longer than the time between its last and its next
// tick. These bound that time.
inline constexpr Duration kScheduleStepBackMin = std::chrono::minutes(5);
inline constexpr Duration kScheduleStepBackMax = std::chrono::hours(3);

inline constexpr Duration kTickTimeoutDefault = std::chrono::minutes(1);
inline constexpr Duration kTickTimeoutMax = std::chrono::hours(24);
inline constexpr Duration kTickLateMax = std::chrono::minutes(1);  // for MissedTicks::kSkip
// The pause after a tick has failed doubles between these two.
inline constexpr Duration kTickRetryMin = std::chrono::milliseconds(100);
inline constexpr Duration kTickRetryMax = std::chrono::seconds(30);
// A schedule that owes ticks from before more pauses than this also delivers those of the further pauses.
inline constexpr size_t kOwedPausesMax = 16;
inline constexpr size_t kTicksPerReceiverMax = 8;  // under way, each of another schedule
// A shard has so many ticks under way. One that is unanswered for kTickSlowAfter no longer counts.
inline constexpr size_t kTicksPerShardMax = 64;
inline constexpr Duration kTickSlowAfter = std::chrono::milliseconds(250);

// Receivers for which one outbox has unconfirmed messages. Each type of message counts by itself.
inline constexpr size_t kOutboxReceiversMax = 1024;
inline constexpr Duration kOutboxRoomTimeout = std::chrono::seconds(1);  // of a save, if it is full
// Confirmed messages stay in the grain's record for this long, unless the grain saves. Once it has sent
// again after such a write, they stay for kOutboxWakeEvery.
inline constexpr Duration kOutboxTrimDelay = std::chrono::seconds(1);
// The batches that all outboxes of a node have under way to one receiver. Further ones wait in the node.
inline constexpr size_t kOutboxBatchesPerReceiverMax = 256;
// A batch that is neither answered nor known to be lost is sent again after this time. An earlier repetition
// would only wait behind the first one.
inline constexpr Duration kOutboxConfirmTimeout = std::chrono::hours(1);
inline constexpr Duration kOutboxWakeEvery = std::chrono::seconds(10);
// A store with rows is asked this often for the wake-ups that are nearly due, and for so many at a time.
inline constexpr Duration kWakeUpReadEvery = std::chrono::seconds(5);
inline constexpr size_t kWakeUpsPerRead = 256;
// So many first wake-ups are under way, and as many repeated ones. kTickSlowAfter applies to them.
inline constexpr size_t kWakeUpsUnderWayMax = 256;
inline constexpr size_t kWakeUpsFailingMax = 1024;  // grains whose failures are counted

}  // namespace quern

#endif  // QUERN_SCHEDULE_LIMITS_H_
