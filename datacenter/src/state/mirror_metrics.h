// Shows the counters of a mirror among the metrics of a System. Thread-safe.

#ifndef QUERN_DATACENTER_SRC_STATE_MIRROR_METRICS_H_
#define QUERN_DATACENTER_SRC_STATE_MIRROR_METRICS_H_

#include <functional>
#include <memory>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/datacenter/home_state_store.h"
#include "quern/runtime/metrics.h"

namespace quern::datacenter {

class MirrorMetrics {
 public:
  // Returns the object that the System reads. It may outlive the System.
  static std::shared_ptr<MirrorMetrics> Of(System& system);

  // Sets the source of the counters; null removes it. The previous one is not called after the return.
  void Set(std::function<MirrorStats()> source);

  void AddTo(MetricsSnapshot& snapshot) const;

 private:
  mutable absl::Mutex mutex_;
  std::function<MirrorStats()> source_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_MIRROR_METRICS_H_
