// A Recurrence calculates the due times of a schedule. An immutable value.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_RECURRENCE_H_
#define QUERN_DURABLE_SRC_SCHEDULE_RECURRENCE_H_

#include <optional>

#include "quern/channel/schedule/when.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/cron.h"
#include "quern/runtime/status.h"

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
