// KindUpkeep keeps the derived data of a System's kinds up to date in the background: it builds their indexes, and
// refreshes JSON that is missing or was written by another version of the program (docs/internals/stores.md).
//
// Users never include this header. Thread-safe. Nothing suspends.

#ifndef QUERN_RUNTIME_INTERNAL_KIND_UPKEEP_H_
#define QUERN_RUNTIME_INTERNAL_KIND_UPKEEP_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/kind_tables.h"
#include "quern/runtime/state.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::internal {

// One kind in one source.
struct KindWork {
  std::string kind;
  KindTables* tables = nullptr;
  KindRelease release = {};
  ValueType type = {};
  IndexPlan indexes = {};
  // Gets OK once the unique fields are enforced, or the reason why they cannot be.
  std::function<void(const Status&)> on_unique = nullptr;
};

class KindUpkeep final : public SystemService {
 public:
  struct Progress {
    bool is_running = false;
    uint64_t states = 0;  // that the running refresh has done
    Status error = {};    // of the last step
  };

  explicit KindUpkeep(System& system) : system_(system) {}

  // Notes the work, which the first activation of its kind has described, and begins it.
  void Add(KindWork work);

  // Begins that work again, unless it runs. Returns false if it is unknown.
  bool Resume(const std::string& kind, KindTables* tables);
  // Returns true at most every few seconds for a kind, so that a caller may activate one of its grains.
  bool MayWakeGrain(const std::string& kind, KindTables* tables);

  void Note(const KindWork& work, Progress progress);
  Progress ProgressOf(const std::string& kind, KindTables* tables) const;

  void Stop() override {}
  void AddMetrics(MetricsSnapshot& snapshot) const override;

 private:
  struct Entry {
    std::shared_ptr<const KindWork> work = nullptr;  // shared with its actor
    Progress progress = {};
    Time woken_until = Time::min();
  };

  System& system_;
  mutable absl::Mutex mutex_;
  std::map<std::pair<std::string, KindTables*>, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  uint64_t spawned_ ABSL_GUARDED_BY(mutex_) = 0;
};

// Returns the indexes that a release declares.
//   FAILED_PRECONDITION  Its state lacks one of their fields, or that has no order.
StatusOr<std::vector<JsonIndex>> IndexesOf(const KindRelease& release, const Schema* schema);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_KIND_UPKEEP_H_
