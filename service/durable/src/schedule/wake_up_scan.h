// A WakeUpScan says when to read the wake-ups of one store, and which grain to wake. It has cursors, so
// its memory does not depend on the number of wake-ups, and grains that keep failing delay no others:
//
//   kFirst   follows the clock, and passes each wake-up when it is due.
//   kRepeat  walks in rounds over those behind kFirst, with a pause of kOutboxWakeEvery before each round.
//   kSweep   walks once over those ahead of the clock, after BeginSweep().
//
// A state machine without I/O. Owner only.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_SCAN_H_
#define QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_SCAN_H_

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "quern/runtime/internal/row_store.h"
#include "schedule/due_queue.h"

namespace quern::schedule {

class WakeUpScan {
 public:
  enum Pass : uint8_t { kFirst, kRepeat, kSweep };
  using Found = StatusOr<std::vector<internal::WakeUp>>;

  struct Read {
    Pass pass = kFirst;
    internal::WakeUpRange range;
  };
  struct Ask {
    uint64_t number = 0;
    GrainId grain;
  };

  // A start may follow a crash, so wake-ups of the next kOutboxWakeEvery count as due at first.
  explicit WakeUpScan(Moment now);

  // Does nothing while a sweep is under way.
  void BeginSweep(Moment now);

  // Returns a grain to wake now, if there is one.
  std::optional<Ask> NextAsk(Time now);
  // Returns how often in a row the grain has failed; at most 1 while kWakeUpsFailingMax others fail.
  uint32_t OnAnswer(const Ask& ask, const Status& answer);

  // Returns a read to begin now, if there is one. Call it after NextAsk().
  std::optional<Read> NextRead(Moment now);
  void OnRead(Pass pass, Found found, Moment now);

  // Returns when there may be an ask or a read without a further event, or kNever. NextAsk() must have
  // returned nothing since the last event.
  Time NextEvent() const;

  // Returns the number of grains that have failed at least so often.
  size_t CountFailing(uint32_t failures) const;

 private:
  struct Cursor {
    std::optional<internal::WakeUp> passed;
    std::deque<internal::WakeUp> due;
    std::map<uint64_t, Time> under_way;  // and until when each ask counts
    Time read_at = kNever;
    bool reading = false;
  };
  struct Failures {
    uint32_t count = 0;
    uint64_t round = 0;  // of the last one
  };

  void PlanRound(Time now);

  std::array<Cursor, 3> cursors_;
  WallTime early_until_;
  std::optional<internal::WakeUp> round_end_;  // while a round is planned or under way
  uint64_t round_ = 0;
  uint64_t last_number_ = 0;
  std::map<GrainId, Failures> failures_;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_WAKE_UP_SCAN_H_
