// StoreUpgrade gives the present format to the state stores of a system that have an older one, once the
// operator has given up the rollback (docs/operate/upgrade.md). It is the only caller of
// RowStore::BeginRows(). A failure is logged and retried, and grains use the older format until then.
//
// Thread-safe. The callbacks of stores share it, because they may run after the system has ended.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORE_UPGRADE_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORE_UPGRADE_H_

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/state_store.h"

namespace quern::internal {

class Environment;
class WorkerTimer;

class StoreUpgrade : public std::enable_shared_from_this<StoreUpgrade> {
 public:
  explicit StoreUpgrade(Environment& environment) : environment_(environment) {}

  static bool IsNeededBy(StateStore& store);

  // Notes a store that is in use. Idempotent.
  void Add(StateStore& store);
  // Upgrades all stores, also those that are added later. Idempotent.
  void Begin();
  // Waits briefly if the first attempt for the store is under way, because a grain keeps the format of its
  // claim while it is active. Suspends.
  void AwaitFirstAttempt(StateStore& store);
  // Ends all use of the environment. Called before its workers stop.
  void Stop();

  size_t CountOlderStores() const;

 private:
  struct Entry {
    RowStore* rows = nullptr;
    bool has_begun = false;
    Time claims_wait_until = Time::min();
    std::vector<std::function<void(bool)>> claims = {};
    int failures = 0;
    Status failure = {};  // the last one
    WorkerTimer* retry = nullptr;
  };

  // Returns a store whose first attempt the caller has to make, or null.
  Entry* TakeDue();
  void Attempt(Entry& entry);
  void OnAnswer(Entry& entry, const Status& status);
  // Resumes the claims that wait, and frees the timer.
  static void Release(Entry& entry);

  Environment& environment_;
  mutable absl::Mutex mutex_;
  std::list<Entry> entries_ ABSL_GUARDED_BY(mutex_);  // only stores that have had an older format
  bool is_allowed_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORE_UPGRADE_H_
