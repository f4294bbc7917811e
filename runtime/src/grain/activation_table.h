// Maps grains to their activations, in shards that are locked separately. Also holds what waits for
// an ending activation to be replaced. Each local call of a grain looks here once.
//
//   ActivationTable::Shard& shard = table.ShardOf(key);
//   const ShortLock::Holder lock(shard.mutex);
//   auto* entry = shard.Find(key);
//
// Thread-safe through the locks of the shards. Only ForEach() calls other code.

#ifndef QUERN_RUNTIME_SRC_GRAIN_ACTIVATION_TABLE_H_
#define QUERN_RUNTIME_SRC_GRAIN_ACTIVATION_TABLE_H_

#include <array>
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/container/inlined_vector.h>

#include "grain/activation.h"
#include "messaging/prefetch.h"
#include "quern/runtime/internal/flat_table.h"
#include "quern/runtime/internal/grain_key.h"
#include "quern/runtime/internal/short_lock.h"
#include "scheduler/system_hooks.h"

namespace quern::internal {

class ActivationTable {
 public:
  using ActivateDone = std::function<void(StatusOr<ActivationInfo>)>;

  struct Order {
    Epoch epoch;
    ActivateDone done;
  };

  // The messages and activation orders that wait for an ending activation to be replaced.
  struct Next {
    std::vector<Envelope*> messages;
    std::vector<Order> orders;
  };

  using Starts = absl::InlinedVector<ActivateDone, 1>;
  struct Waits {
    Starts starts;  // called when OnActivate has returned
    Next next;
  };

  // An entry moves when its shard gains or loses another one.
  struct Entry {
    CellPtr<Activation> activation;
    std::unique_ptr<Waits> waits;  // null while the activation is active

    Waits& WaitsOf() {
      if (waits == nullptr) waits = std::make_unique<Waits>();
      return *waits;
    }
  };

  struct alignas(64) Shard {
    // Returns null if the grain has no activation. Two grains may have the same hash, so the name decides.
    [[gnu::always_inline]] Entry* Find(const GrainKey& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      return entries.Find(key.table_id(), [&](const Entry& entry) {
        return key.Names(entry.activation->grain_id());
      });
    }
    // Returns null unless the entry is that of `activation`.
    Entry* Of(const GrainKey& key, const Activation& activation)
        ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      return entries.Find(key.table_id(), [&](const Entry& entry) {
        return entry.activation.get() == &activation;
      });
    }
    Entry& Insert(const GrainKey& key, CellPtr<Activation> activation)
        ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      Entry& entry = entries.Add(key.table_id());
      entry.activation = std::move(activation);
      return entry;
    }
    // Removes the entry and returns it.
    Entry Remove(Entry* entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      Entry removed = std::move(*entry);
      entries.Erase(entry);
      entries.ShrinkIfSparse();
      return removed;
    }
    template <typename Visit>
    void ForEach(const Visit& visit) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      entries.ForEach([&](uint64_t, const Entry& entry) { visit(entry.activation); });
    }

    mutable ShortLock mutex;
    FlatTable<Entry> entries;  // all but Prefetch() needs the mutex
    std::vector<CellPtr<Activation>> abandoned ABSL_GUARDED_BY(mutex);  // replaced, but not ended
  };

  Shard& ShardOf(const GrainKey& key) { return shards_[key.hash >> kShardShift]; }
  std::array<Shard, 64>& shards() { return shards_; }

  // These two begin to load what a message to that grain needs: first its entry, and some time later its activation.
  void PrefetchEntry(const GrainKey& key) { ShardOf(key).entries.Prefetch(key.table_id()); }
  void PrefetchActivation(const GrainKey& key) {
    Shard& shard = ShardOf(key);
    const Activation* activation = nullptr;
    {
      const ShortLock::Holder lock(shard.mutex);
      const Entry* const entry = shard.entries.Find(key.table_id());
      if (entry == nullptr) return;
      activation = entry->activation.get();
    }
    PrefetchLines(activation, sizeof *activation);  // it may be gone, which does no harm
  }

  size_t size() const {
    size_t size = 0;
    for (const Shard& shard : shards_) {
      const ShortLock::Holder lock(shard.mutex);
      size += shard.entries.size();
    }
    return size;
  }
  // Calls `visit` with the CellPtr of each activation, under the lock of its shard.
  template <typename Visit>
  void ForEach(const Visit& visit) const {
    for (const Shard& shard : shards_) {
      const ShortLock::Holder lock(shard.mutex);
      shard.ForEach(visit);
    }
  }
  template <typename Visit>
  void ForEachAbandoned(const Visit& visit) const {
    for (const Shard& shard : shards_) {
      const ShortLock::Holder lock(shard.mutex);
      for (const auto& activation : shard.abandoned) visit(activation);
    }
  }

  // Implements GrainHost::Inject().
  void Inject(StepFault fault) {
    for (Shard& shard : shards_) {
      const ShortLock::Holder lock(shard.mutex);
      const Entry* first = nullptr;
      shard.entries.ForEach([&](uint64_t, const Entry& entry) {
        if (first == nullptr && IsProneTo(fault, entry)) first = &entry;
      });
      if (first == nullptr) continue;
      if (fault == StepFault::kLoseWaiting) return first->waits->next.messages.pop_back();
      // Leaked on purpose: the activation continues to run.
      shard.Remove(shard.Find(first->activation->grain_id())).activation.release();
      return;
    }
  }

 private:
  static constexpr int kShardShift = 58;  // shards use the top six bits of the hash

  static bool IsProneTo(StepFault fault, const Entry& entry) {
    if (fault == StepFault::kForgetActivation)
      return entry.activation->state() != ActivationState::kActivating;
    return fault == StepFault::kLoseWaiting && entry.waits != nullptr &&
           !entry.waits->next.messages.empty();
  }

  std::array<Shard, 64> shards_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_ACTIVATION_TABLE_H_
