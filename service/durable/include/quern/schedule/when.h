// A When says at which times a schedule is due (quern/schedules.h). All are times of the wall clock.
// SetSchedule() checks the values. A value type.

#ifndef QUERN_SCHEDULE_WHEN_H_
#define QUERN_SCHEDULE_WHEN_H_

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "quern/runtime/clock.h"

namespace quern {

namespace schedule {

// The contents of a When. This struct is a stored format: add fields and kinds only at the end.
struct Timing {
  enum Kind : uint32_t { kNone, kAfter, kAt, kEvery, kEveryFrom, kCron };

  Kind kind = kNone;
  int64_t span = 0;  // the delay or the period, in nanoseconds
  int64_t time = 0;  // of kAt and kEveryFrom, in nanoseconds since 1970
  std::string cron = {};
  std::string zone = {};

  bool operator==(const Timing&) const = default;
};

}  // namespace schedule

class When {
 public:
  // Return a single tick. A time that has passed, or a delay of zero or less, is due at once.
  static When After(AnyDuration delay) {
    return When({.kind = Timing::kAfter, .span = delay.count()});
  }
  static When At(WallTime time) {
    return When({.kind = Timing::kAt, .time = time.time_since_epoch().count()});
  }
  // Keeps a far time in a coarser unit from overflowing into the past, so that it is refused.
  template <std::integral Rep, typename Period>
  static When At(std::chrono::sys_time<std::chrono::duration<Rep, Period>> time) {
    return At(WallTime(Duration(AnyDuration(time.time_since_epoch()))));
  }

  // Returns a fixed rhythm. The first tick is due one period after the schedule was set.
  static When Every(AnyDuration period) {
    return When({.kind = Timing::kEvery, .span = period.count()});
  }
  // Returns the rhythm that begins at `first`. If that has passed, its latest tick is due at once.
  static When Every(AnyDuration period, WallTime first) {
    return When({.kind = Timing::kEveryFrom,
                 .span = period.count(),
                 .time = first.time_since_epoch().count()});
  }

  // Returns times by the calendar of `zone`. The expression has six fields, the first of them for
  // the seconds (quern/runtime/cron.h).
  static When Cron(std::string_view expression, std::string_view zone = "UTC") {
    return When(
        {.kind = Timing::kCron, .cron = std::string(expression), .zone = std::string(zone)});
  }

  // Returns a text such as "every 5m".
  std::string ToString() const;

  bool operator==(const When&) const = default;

  // For the library itself.
  explicit When(schedule::Timing timing) : timing_(std::move(timing)) {}
  const schedule::Timing& timing() const { return timing_; }

 private:
  using Timing = schedule::Timing;

  Timing timing_;
};

}  // namespace quern

#endif  // QUERN_SCHEDULE_WHEN_H_
