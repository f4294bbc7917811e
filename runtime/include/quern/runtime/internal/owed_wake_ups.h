// A mirrored grain saves without waiting for its wake-up entry, which is a global write. OwedWakeUps are the
// entries that are not known to be stored. The mirror copies no record with work before it has seen to them
// (docs/internals/datacenters.md). Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_OWED_WAKE_UPS_H_
#define QUERN_RUNTIME_INTERNAL_OWED_WAKE_UPS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::internal {

class OwedWakeUps {
 public:
  struct Debt {
    uint64_t number = 0;
    bool under_way = true;  // a shard has been asked, and has not answered
  };

  // Notes that a shard is being asked for the entry, and returns the number of that debt.
  uint64_t Add(const GrainId& grain) {
    const absl::MutexLock lock(&mutex_);
    debts_[grain] = {++last_number_};
    return last_number_;
  }

  // Ends a debt if the wake-up is stored, and otherwise leaves it to the mirror. A later debt stays.
  void Settle(const GrainId& grain, uint64_t number, bool is_stored) {
    const absl::MutexLock lock(&mutex_);
    const auto found = debts_.find(grain);
    if (found == debts_.end() || found->second.number != number) return;
    found->second.under_way = false;
    if (is_stored) debts_.erase(found);
  }

  std::optional<Debt> Find(const GrainId& grain) const {
    const absl::MutexLock lock(&mutex_);
    const auto found = debts_.find(grain);
    return found == debts_.end() ? std::nullopt : std::optional(found->second);
  }

 private:
  mutable absl::Mutex mutex_;
  std::map<GrainId, Debt> debts_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_number_ ABSL_GUARDED_BY(mutex_) = 0;
};

// The OwedWakeUps of a System's mirror. They are shared, because either may outlive the other.
class OwedWakeUpsSlot final : public SystemService {
 public:
  explicit OwedWakeUpsSlot(System& /*system*/) {}
  void Stop() override {}

  void Set(std::shared_ptr<OwedWakeUps> owed) {
    const absl::MutexLock lock(&mutex_);
    owed_ = std::move(owed);
  }
  // Returns null without a mirror.
  std::shared_ptr<OwedWakeUps> Get() const {
    const absl::MutexLock lock(&mutex_);
    return owed_;
  }

 private:
  mutable absl::Mutex mutex_;
  std::shared_ptr<OwedWakeUps> owed_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_OWED_WAKE_UPS_H_
