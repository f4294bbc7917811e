// The Gauges of a System count its workflows that need an operator. Thread-safe.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_GAUGES_H_
#define QUERN_DURABLE_SRC_WORKFLOW_GAUGES_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/metrics.h"
#include "quern/runtime/system_service.h"
#include "quern/workflow/api.h"
#include "schedule/counters.h"

namespace quern::workflow {

class Gauges final : public SystemService {
 public:
  explicit Gauges(System& /*system*/) {}
  void Stop() override {}

  std::atomic<int64_t>& stalled() { return stalled_; }
  std::atomic<int64_t>& failing(const std::string& kind) {
    const absl::MutexLock lock(&mutex_);
    return failing_[kind];
  }

  std::atomic<int64_t>& staying_due(const std::string& kind, bool is_stalled) {
    const absl::MutexLock lock(&mutex_);
    return staying_due_[{kind, is_stalled}];
  }

  void AddMetrics(MetricsSnapshot& snapshot) const override {
    snapshot.metrics.push_back(
        {.name = metric_names::kWorkflowsStalled,
         .kind = MetricKind::kGauge,
         .value = static_cast<double>(stalled_),
         .help = "Workflows on this node that cannot continue with the present code."});
    const absl::MutexLock lock(&mutex_);
    for (const auto& [kind, count] : failing_) {
      snapshot.metrics.push_back(
          {.name = metric_names::kWorkflowsFailing,
           .kind = MetricKind::kGauge,
           .label = "kind",
           .label_value = kind,
           .value = static_cast<double>(count),
           .help = "Workflows on this node with a step that keeps failing."});
    }
  }

 private:
  std::atomic<int64_t> stalled_{0};
  mutable absl::Mutex mutex_;
  std::map<std::string, std::atomic<int64_t>> failing_ ABSL_GUARDED_BY(mutex_);
  std::map<std::pair<std::string, bool>, std::atomic<int64_t>> staying_due_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_GAUGES_H_
