// KeptGuards pass the OverloadGuard of an activation to the next one on this node. Without that, an overloaded
// grain that ends after every few messages would never have measured enough of them to refuse any.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_KEPT_GUARDS_H_
#define QUERN_RUNTIME_SRC_GRAIN_KEPT_GUARDS_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <unordered_map>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "cell/mailbox_extras.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"

namespace quern::internal {

class KeptGuards {
 public:
  void Put(const GrainId& id, OverloadGuardPtr guard, Time now) {
    const absl::MutexLock lock(&mutex_);
    if (now >= until_.load(std::memory_order_relaxed) || guards_.size() == kGuardsMax)
      guards_.clear();
    guards_.emplace(id, Kept{std::move(guard), TimeAfter(now, kKeptFor)});
    until_.store(TimeAfter(now, kKeptFor), std::memory_order_relaxed);
  }

  // Returns null if the grain has left none recently.
  OverloadGuardPtr Take(const GrainId& id, Time now) {
    if (now >= until_.load(std::memory_order_relaxed)) return nullptr;
    const absl::MutexLock lock(&mutex_);
    auto entry = guards_.extract(id);
    return !entry.empty() && now < entry.mapped().until ? std::move(entry.mapped().guard) : nullptr;
  }

 private:
  static constexpr size_t kGuardsMax = 256;
  static constexpr Duration kKeptFor = std::chrono::seconds(10);

  struct Kept {
    OverloadGuardPtr guard;
    Time until;
  };

  absl::Mutex mutex_;
  // Stateless workers have several activations.
  std::unordered_multimap<GrainId, Kept, GrainIdHash> guards_ ABSL_GUARDED_BY(mutex_);
  std::atomic<Time> until_{Time::min()};  // of the newest; spares other activations the lock
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_KEPT_GUARDS_H_
