// ClockSteps notices when the wall clock steps forward, so that stored replies do not expire early. That happens
// when the clock goes wrong, and also when a clock that was behind is corrected. Thread-safe; never suspends.

#ifndef QUERN_RUNTIME_SRC_GRAIN_CLOCK_STEPS_H_
#define QUERN_RUNTIME_SRC_GRAIN_CLOCK_STEPS_H_

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"

namespace quern::internal {

class ClockSteps {
 public:
  explicit ClockSteps(const Clock& clock)
      : clock_(clock), offset_(OffsetOf(clock.WallNow(), clock.Now())) {}

  // Returns the wall time as if the forward steps had not happened that were noticed within `period`.
  WallTime WallNowWithout(Duration period) {
    const WallTime wall = clock_.WallNow();
    const Time now = clock_.Now();
    const Duration offset = OffsetOf(wall, now);
    const bool is_steady = std::chrono::abs(offset - offset_.load()) < kStepMin;
    if (is_steady && now - period >= last_step_.load()) return wall;
    const absl::MutexLock lock(&mutex_);
    if (!is_steady) Note(offset, now);
    // The offsets rise, so the first step of the period has the lowest.
    const auto first = std::ranges::upper_bound(steps_, now - period, {}, &Step::noticed);
    return first == steps_.end() ? wall : std::min(wall, wall - (offset - first->offset_before));
  }

 private:
  struct Step {
    Time noticed;
    Duration offset_before;
  };

  static constexpr Duration kStepMin = std::chrono::seconds(1);
  static constexpr size_t kStepsMax = 1024;

  static Duration OffsetOf(WallTime wall, Time now) {
    return wall.time_since_epoch() - now.time_since_epoch();
  }

  void Note(Duration offset, Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const Duration before = offset_.load();
    if (offset > before) {
      std::erase_if(steps_, [&](const Step& step) { return step.offset_before >= before; });
      if (steps_.size() == kStepsMax) steps_.erase(steps_.begin());
      steps_.push_back({steps_.empty() ? now : std::max(now, steps_.back().noticed), before});
      last_step_ = steps_.back().noticed;
    }
    offset_ = offset;  // last, so that no other thread finds the clock steady and misses the step
  }

  const Clock& clock_;
  std::atomic<Duration> offset_;  // of the wall clock from the monotonic one
  std::atomic<Time> last_step_{Time::min()};
  absl::Mutex mutex_;
  std::vector<Step> steps_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_CLOCK_STEPS_H_
