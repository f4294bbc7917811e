// The guards of the stores in which a System keeps its state, for its metrics and its admin port.
//
// Thread-safe.

#ifndef QUERN_CLUSTER_INTERNAL_STORE_GUARDS_H_
#define QUERN_CLUSTER_INTERNAL_STORE_GUARDS_H_

#include <initializer_list>
#include <map>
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
// Likewise for databases. The first also names SQLite, and the store of a program.
inline constexpr char kOwnDatabase[] = "state_store";
inline constexpr char kGlobalDatabase[] = "global_state_store";
inline constexpr char kRegionStore[] = "region_state_store";  // a database or NATS
// The streams of durable queues and topics.
inline constexpr char kDurableStore[] = "durable_store";
// The store of a kind has the name of the first kind that uses it, after this.
inline constexpr std::string_view kKindStorePrefix = "kind.";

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

  // Return the guard of the node's own states, or that of the global grains' states. Each may be null.
  std::shared_ptr<StoreGuard> Own() const { return FirstOf({kOwnDatabase, kOwnStore}); }
  std::shared_ptr<StoreGuard> Global() const {
    return FirstOf({kRegionStore, kGlobalDatabase, kGlobalStore});
  }

  // Sets StoreHealth::failure of a database.
  void SetFailure(const std::string& database, std::string failure) {
    const absl::MutexLock lock(&mutex_);
    databases_[database].failure = std::move(failure);
  }

  // Returns the health of one store. An unknown store has no problem.
  StoreHealth HealthOf(std::string_view name) const { return Healths()[std::string(name)]; }

  void Stop() override {}

  void AddMetrics(MetricsSnapshot& snapshot) const override {
    const auto add = [&](const char* name, std::string StoreHealth::* problem, const char* help) {
      for (const auto& [store, health] : Healths()) {
        snapshot.metrics.push_back({.name = name,
                                    .kind = MetricKind::kGauge,
                                    .label = "store",
                                    .label_value = store,
                                    .value = (health.*problem).empty() ? 0.0 : 1.0,
                                    .help = help});
      }
    };
    add("quern_store_lost_state", &StoreHealth::loss,
        "1 while the grains of the store are refused, because it has lost state.");
    add("quern_store_failing", &StoreHealth::failure,
        "1 while the store of grain state fails all calls of this node.");
  }

 private:
  std::shared_ptr<StoreGuard> FirstOf(std::initializer_list<std::string_view> names) const {
    for (const std::string_view name : names) {
      for (const auto& guard : All()) {
        if (guard->name() == name) return guard;
      }
    }
    return nullptr;
  }

  std::map<std::string, StoreHealth> Healths() const {
    absl::ReleasableMutexLock lock(&mutex_);
    std::map<std::string, StoreHealth> all = databases_;
    lock.Release();
    for (const auto& guard : All()) {
      StoreHealth reported = guard->health();
      StoreHealth& health = all[guard->name()];
      health.loss = std::move(reported.loss);
      if (health.failure.empty()) health.failure = std::move(reported.failure);
    }
    return all;
  }

  mutable absl::Mutex mutex_;
  std::vector<std::shared_ptr<StoreGuard>> guards_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, StoreHealth> databases_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_STORE_GUARDS_H_
