// The OverloadWatch of a System reports for how long asks have been refused early. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_CELL_OVERLOAD_WATCH_H_
#define QUERN_RUNTIME_SRC_CELL_OVERLOAD_WATCH_H_

#include <chrono>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::internal {

class OverloadWatch final : public SystemService {
 public:
  explicit OverloadWatch(System& system) : clock_(system.clock()) {}
  void Stop() override {}

  // Call it at least once a second while refusals continue.
  void NoteRefusal(std::string target) {
    const Time now = clock_.Now();
    const absl::MutexLock lock(&mutex_);
    if (HasEnded(now)) began_ = now;
    last_ = now;
    target_ = std::move(target);
  }

  void AddMetrics(MetricsSnapshot& snapshot) const override {
    const absl::MutexLock lock(&mutex_);
    if (HasEnded(clock_.Now())) return;
    snapshot.metrics.push_back(
        {.name = "quern_overload_seconds",
         .kind = MetricKind::kGauge,
         .label = "target",
         .label_value = target_,
         .value = std::chrono::duration<double>(last_ - began_).count(),
         .help = "The time for which this node has refused asks early, with the latest target."});
  }

 private:
  static constexpr Duration kPauseMax = std::chrono::seconds(5);

  bool HasEnded(Time now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return target_.empty() || now - last_ > kPauseMax;
  }

  Clock& clock_;
  mutable absl::Mutex mutex_;
  Time began_ ABSL_GUARDED_BY(mutex_);
  Time last_ ABSL_GUARDED_BY(mutex_);
  std::string target_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_OVERLOAD_WATCH_H_
