// A Slot is one schedule in the memory of a ScheduleTable. A value type.
//
// After a step of the wall clock, a slot cannot tell which reading was wrong. So it keeps the last
// tick before the step, and returns behind it if the clock jumps there.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_SLOT_H_
#define QUERN_DURABLE_SRC_SCHEDULE_SLOT_H_

#include <cstdint>
#include <vector>

#include "schedule/records.h"
#include "schedule/recurrence.h"

namespace quern::schedule {

// The refusals of a schedule's present tick, if it may be parked.
struct Blame {
  WallTime since = kNoTick;
  Status to_park = {};         // the last one, if parking is the next step
  bool may_be_parked = false;  // so the receiver must not get the tick before its replay
  bool unstored = false;       // the retry after a failure waits until this is stored
};

struct Slot {
  // Takes the stored fields. The rule is left to the caller.
  void Restore(Entry entry);
  Entry ToEntry(const ScheduleId& id) const;

  // Return the oldest unconfirmed due time, and the definition of its tick.
  WallTime oldest() const { return owed.empty() ? next : WallTimeOf(owed.front().first); }
  const Definition& present() const { return is_replaced() ? *owed.front().replaced : definition; }
  bool present_was_set_late() const {
    return owed.empty() ? was_set_late : owed.front().was_set_late;
  }
  // Returns when that tick may be sent. One that has been due stays so if the clock is set back.
  WallTime send_at() const { return owed.empty() && blame.to_park.ok() ? next : WallTime(); }
  bool is_replaced() const { return !owed.empty() && owed.front().replaced.has_value(); }

  // Returns the due time of the tick to send, where oldest() <= now. This and the next two need a rule.
  WallTime DueAt(WallTime now) const;
  // Moves on to the tick after `sent`.
  void PassSent();
  // Sets the ticks that are due aside, if the end of a pause must not skip them.
  void KeepDueTicks(WallTime now);

  // Corrects `next` if a clock that was far ahead, or other rules of its time zone, have calculated it, and
  // moves it out of `passed`. Returns true if it has changed.
  bool Rewind(WallTime now);
  // Takes that back if the clock has returned, because it was wrong when it went back. Returns likewise.
  bool UndoRewind(WallTime now);

  // Takes the error of sending or parking the present tick.
  void NoteFailure(const Status& error, WallTime now);
  void ForgetFailures();

  Definition definition;
  StatusOr<Recurrence> rule;
  WallTime next = {};
  WallTime rewound_from =
      kNoTick;         // the last tick before Rewind(), until the clock reaches it again
  WallTime sent = {};  // the tick that is under way
  std::optional<uint64_t> call = {};  // as in SetRequest
  // When it was set while another datacenter could not be asked for a schedule of its name.
  std::optional<int64_t> set_at = {};
  uint64_t number = 0;  // a new one makes the answer to that tick void
  uint32_t page = 0;
  uint32_t failures = 0;
  uint16_t repeats = 0;    // of a single tick, because of `set_again`
  bool set_again = false;  // since its single tick was last sent
  bool paused = false;
  bool was_set_late = false;
  Status last_error = {};
  Blame blame = {};
  std::vector<OwedTicks> owed = {};
  // The runs of a repeating schedule, in order. No step of the clock sends one of their ticks again.
  std::vector<TickRun> passed = {};

 private:
  // Returns the first tick from `tick` on that is in no run.
  WallTime SkipPassed(WallTime tick) const;
  void NotePassed(WallTime tick);
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_SLOT_H_
