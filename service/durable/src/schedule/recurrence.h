// A Recurrence calculates the due times of a schedule. An immutable value.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_RECURRENCE_H_
#define QUERN_DURABLE_SRC_SCHEDULE_RECURRENCE_H_

#include <optional>

#include "quern/runtime/clock.h"
#include "quern/runtime/cron.h"
#include "quern/runtime/status.h"
#include "quern/schedule/when.h"

namespace quern::schedule {

inline constexpr WallTime kNoTick = WallTime::max();

// Returns `from` plus `duration`, or kNoTick beyond the end of time.
WallTime WallTimeAfter(WallTime from, Duration duration);

class Recurrence {
 public:
  // INVALID_ARGUMENT names the value that is wrong.
  static StatusOr<Recurrence> Of(const Timing& timing);

  // Returns the first tick of a schedule that is set at `now`. Unless the timing names that tick, it is
  // later than `sent`, so that marks do not take it for a repetition.
  WallTime First(WallTime now, WallTime sent) const;

  // Returns the first tick after `time` that is not before the tick `next`, or kNoTick.
  WallTime FirstAfter(WallTime next, WallTime time) const;

  // Returns the last tick from `next` to `now`, where next <= now. Takes logarithmic time.
  WallTime Latest(WallTime next, WallTime now) const;

  // Returns the first tick after `now` and the last one before `next`, if a clock that was far ahead has
  // passed the ticks between them. For a delay, these are its end from now on and its beginning.
  struct Passed {
    WallTime first;
    WallTime last;
  };
  std::optional<Passed> PassedEarly(WallTime next, WallTime now) const;
  // Returns the `next` of that call for its Passed::last.
  WallTime After(WallTime last) const;

  // Returns the tick that is nearest to `next`, which other rules of the time zone may have calculated.
  WallTime Nearest(WallTime next) const;

  bool repeats() const { return kind_ != Timing::kAfter && kind_ != Timing::kAt; }

 private:
  Recurrence() = default;

  Timing::Kind kind_ = Timing::kNone;
  Duration span_{};
  WallTime time_;
  std::optional<CronSchedule> cron_;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_RECURRENCE_H_
