// A wake-up that was stored while a clock was ahead is late by the error of that clock, and the node that could
// notice the correction may be gone. So nodes report their time before they store wake-ups, and the first shard
// keeps the latest one as its *mark*. While that lies in the future, ClockSweeps says when all grains with a
// wake-up are woken to check their times. The pauses double, because the wrong node may still host them.
//
// A state machine without I/O. Owner only.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_CLOCK_SWEEPS_H_
#define QUERN_DURABLE_SRC_SCHEDULE_CLOCK_SWEEPS_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "quern/support/backoff.h"
#include "schedule/due_queue.h"
#include "schedule/records.h"
#include "schedule/recurrence.h"

namespace quern::schedule {

// A node reports its time this often, and a mark that is further ahead shows a wrong clock.
inline constexpr Duration kClockReportEvery = std::chrono::minutes(1);

class ClockSweeps {
 public:
  struct Step {
    bool sweeps = false;
    bool has_changed_mark = false;
  };

  // `report` is that of a Poll.
  Step Advance(Moment now, std::optional<int64_t> report, std::optional<int64_t>& mark) {
    Step step;
    if (report.has_value() && WallTimeOf(*report) - kClockReportEvery / 2 > TimeOf(mark)) {
      mark = report;
      rose_at_ = now.steady;
      step.has_changed_mark = true;
    }
    if (TimeOf(mark) <= WallTimeAfter(now.wall, kClockReportEvery)) {
      *this = {};
      return step;
    }
    rose_at_ = std::min(rose_at_, now.steady);
    if (now.steady < next_) return step;
    next_ = TimeAfter(now.steady, kPauses.At(sweeps_++));
    step.sweeps = true;
    if (now.steady - rose_at_ >= kMarkKept) {
      mark.reset();
      step.has_changed_mark = true;
    }
    return step;
  }

 private:
  // Otherwise a clock that was years ahead would cause sweeps for years.
  static constexpr Duration kMarkKept = std::chrono::hours(4);
  static constexpr support::Backoff kPauses{std::chrono::seconds(15), kMarkKept};

  static WallTime TimeOf(std::optional<int64_t> mark) {
    return mark.has_value() ? WallTimeOf(*mark) : WallTime::min();
  }

  Time rose_at_ = kNever;
  Time next_ = Time::min();
  int64_t sweeps_ = 0;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_CLOCK_SWEEPS_H_
