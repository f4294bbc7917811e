// Queries and projections read the tables of a store directly, past its front (store_front.h). They ask here
// whether that store may be served from.
//
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_TABLE_GUARDS_H_
#define QUERN_RUNTIME_INTERNAL_TABLE_GUARDS_H_

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/history_store.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::internal {

class TableGuards : public SystemService {
 public:
  explicit TableGuards(System& /*system*/) {}
  void Stop() override {}

  // `store` must outlive the System, and `check` must not wait.
  void Add(StateStore& store, std::function<Status()> check) {
    const absl::MutexLock lock(&mutex_);
    checks_.emplace_back(&store, std::move(check));
  }

  // Returns OK also for the tables of a store that has no guard.
  //   DATA_LOSS    The store has a loss that is not accepted.
  //   UNAVAILABLE  No audit of the store has passed yet.
  Status Check(HistoryTables* tables) const {
    const absl::ReaderMutexLock lock(&mutex_);
    for (const auto& [store, check] : checks_) {
      Status verdict = check();
      HistoryStore* const history = verdict.ok() ? nullptr : store->history();
      if (history != nullptr && std::ranges::count(history->Tables(), tables) > 0) return verdict;
    }
    return absl::OkStatus();
  }

 private:
  mutable absl::Mutex mutex_;
  std::vector<std::pair<StateStore*, std::function<Status()>>> checks_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_TABLE_GUARDS_H_
