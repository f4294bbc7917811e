// CellServices extends the Environment of a system by the parts that cells use: the dead letters,
// and the records that reveal waits that can never end.

#ifndef QUERN_RUNTIME_SRC_CELL_SERVICES_H_
#define QUERN_RUNTIME_SRC_CELL_SERVICES_H_

#include <atomic>
#include <cstdint>

#include <absl/base/thread_annotations.h>
#include <absl/container/flat_hash_map.h>
#include <absl/synchronization/mutex.h>

#include "cell/dead_letters.h"
#include "cell/mailbox_census.h"
#include "scheduler/environment.h"

namespace quern::internal {

// Records which actors and grains wait for an answer in a hook: OnStart, OnActivate or OnStop.
// Their messages wait until the hook ends. If the actor that the hook has asked sends an ask back,
// both would wait for each other (MessageReceiver::Hopeless). Thread-safe.
class HookWaits {
 public:
  // Records that a hook of `cell` waits for `awaited`. Both are ids of cells. A cell runs one hook
  // at a time.
  void Begin(uint64_t cell, uint64_t awaited) {
    absl::MutexLock lock(&mutex_);
    awaited_.insert_or_assign(cell, awaited);
  }
  void End(uint64_t cell) {
    absl::MutexLock lock(&mutex_);
    awaited_.erase(cell);
  }
  // Returns the id of the cell that a hook of `cell` waits for, or 0.
  uint64_t AwaitedBy(uint64_t cell) const {
    absl::MutexLock lock(&mutex_);
    const auto found = awaited_.find(cell);
    return found == awaited_.end() ? 0 : found->second;
  }

 private:
  mutable absl::Mutex mutex_;
  absl::flat_hash_map<uint64_t, uint64_t> awaited_ ABSL_GUARDED_BY(mutex_);
};

class CellServices : public Environment {
 public:
  DeadLetters& dead_letters() { return dead_letters_; }
  const DeadLetters& dead_letters() const { return dead_letters_; }
  MailboxCensus& census() { return census_; }
  HookWaits& hook_waits() { return hook_waits_; }

  // Count an ask on the thread where it begins or ends. The two may differ.
  void CountAskBegun();
  void CountAskEnded();

  // Returns the whole system, for the layers above.
  SystemCore& core() const { return core_; }

 protected:
  CellServices(SystemOptions options, SystemHooks* hooks, SystemCore& core);
  ~CellServices() = default;

 private:
  SystemCore& core_;
  MailboxCensus census_;
  HookWaits hook_waits_;
  DeadLetters dead_letters_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_SERVICES_H_
