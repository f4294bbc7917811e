// The guards of the stores in which a System keeps its state, for its metrics and its admin port.
//
// Thread-safe.

#ifndef QUERN_CLUSTER_INTERNAL_STORE_GUARDS_H_
#define QUERN_CLUSTER_INTERNAL_STORE_GUARDS_H_

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/store_guard.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::cluster::internal {

// The names of the guards, which are those of the settings that name their planes.
inline constexpr char kOwnStore[] = "control_plane";
inline constexpr char kGlobalStore[] = "global_control_plane";

class StoreGuards : public SystemService {
 public:
  explicit StoreGuards(System& /*system*/) {}

  void Add(std::shared_ptr<StoreGuard> guard) {
    const absl::MutexLock lock(&mutex_);
    guards_.push_back(std::move(guard));
  }

  std::vector<std::shared_ptr<StoreGuard>> All() const {
    const absl::MutexLock lock(&mutex_);
    return guards_;
  }

  // Returns the health of one store. A store without a guard has no known problem.
  StoreHealth HealthOf(std::string_view name) const {
    for (const auto& guard : All()) {
      if (guard->name() == name) return guard->health();
    }
    return {};
  }

  void Stop() override {}

  void AddMetrics(MetricsSnapshot& snapshot) const override {
    const auto add = [&](const char* name, std::string StoreHealth::* problem, const char* help) {
      for (const auto& guard : All()) {
        snapshot.metrics.push_back({.name = name,
                                    .kind = MetricKind::kGauge,
                                    .label = "store",
                                    .label_value = guard->name(),
                                    .value = (guard->health().*problem).empty() ? 0.0 : 1.0,
                                    .help = help});
      }
    };
    add("quern_store_lost_state", &StoreHealth::loss,
        "1 while grains without stored state are refused, because the store has lost state.");
    add("quern_store_failing", &StoreHealth::failure,
        "1 while the store of grain state fails all calls of this node.");
  }

 private:
  mutable absl::Mutex mutex_;
  std::vector<std::shared_ptr<StoreGuard>> guards_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_STORE_GUARDS_H_
