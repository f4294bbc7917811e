// The ClockWatch of a System resumes the workflows that began a long wait while its wall clock was ahead, once that
// clock is set back. Their wake-ups are late by the error of the clock, and an inactive grain checks nothing.
// It remembers a bounded number of the latest ones. Thread-safe.
//
// It does not rewrite due times, because a clock that is behind would then end correct waits early.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_CLOCK_WATCH_H_
#define QUERN_DURABLE_SRC_WORKFLOW_CLOCK_WATCH_H_

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/system_service.h"
#include "workflow/progress.h"
#include "workflow/replay.h"
#include "workflow/ticker.h"

namespace quern::workflow {

class ClockWatch final : public SystemService {
 public:
  explicit ClockWatch(System& system) : system_(system) {}
  void Stop() override {}

  void NoteWait(const GrainId& workflow, WallTime now) {
    absl::ReleasableMutexLock lock(&mutex_);
    if (waits_.size() == kWaitsMax) waits_.pop_front();
    waits_.emplace_back(workflow, now);
    latest_ = std::max(latest_, now);
    if (std::exchange(ticks_, true)) return;
    lock.Release();
    Ticker::Start(system_, kLookEvery, [this] { return OnTick(); });
  }

 private:
  static constexpr size_t kWaitsMax = 200'000;
  static constexpr Duration kLookEvery = std::chrono::seconds(10);

  bool OnTick() {
    const WallTime horizon = system_.clock().WallNow() + kClockStepMin;
    std::vector<GrainId> late;
    absl::ReleasableMutexLock lock(&mutex_);
    if (latest_ <= horizon) return true;
    latest_ = horizon;
    std::erase_if(waits_, [&](const auto& wait) {
      if (wait.second > horizon) late.push_back(wait.first);
      return wait.second > horizon;
    });
    lock.Release();
    for (const GrainId& id : late) system_.Grain<OwnApi>(id.key, id.kind).Tell(Resume{});
    return true;
  }

  System& system_;
  absl::Mutex mutex_;
  std::deque<std::pair<GrainId, WallTime>> waits_ ABSL_GUARDED_BY(mutex_);
  WallTime latest_ ABSL_GUARDED_BY(mutex_) = WallTime::min();
  bool ticks_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_CLOCK_WATCH_H_
