// Maps grains to their activations, in shards that are locked separately. Also holds what waits for
// an ending activation to be replaced. Each local call of a grain looks here once.
//
//   ActivationTable::Shard& shard = table.ShardOf(key);
//   absl::MutexLock lock(&shard.mutex);
//   auto* entry = shard.Find(key);
//
// Thread-safe through the locks of the shards. Only ForEach() calls other code.

#ifndef QUERN_RUNTIME_SRC_GRAIN_ACTIVATION_TABLE_H_
#define QUERN_RUNTIME_SRC_GRAIN_ACTIVATION_TABLE_H_

#include <array>
#include <cstddef>
#include <functional>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "grain/activation.h"
#include "quern/runtime/internal/shrinking.h"
#include "scheduler/system_hooks.h"

namespace quern::internal {

// A grain id with its hash, which is computed once per call.
struct GrainKey {
  explicit GrainKey(const GrainId& grain) : GrainKey(grain, GrainIdHash()(grain)) {}
  GrainKey(const GrainId& grain, size_t known_hash) : id(&grain), hash(known_hash) {}

  const GrainId* id;
  size_t hash;
};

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

  struct Entry {
    CellPtr<Activation> activation;
    std::vector<ActivateDone> waiting;  // called when OnActivate has returned
    std::unique_ptr<Next> next;         // usually null

    Next& NextOf() {
      if (next == nullptr) next = std::make_unique<Next>();
      return *next;
    }
  };

  struct Shard {
    // Returns null if the grain has no activation.
    Entry* Find(const GrainKey& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      const auto found = entries.find(key);
      return found == entries.end() ? nullptr : &found->second;
    }
    // Returns null unless the entry is that of `activation`.
    Entry* Of(const GrainKey& key, const Activation& activation)
        ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      Entry* const entry = Find(key);
      return entry != nullptr && entry->activation.get() == &activation ? entry : nullptr;
    }
    // The key must point to the id inside the activation, which the entry keeps alive.
    Entry& Insert(CellPtr<Activation> activation, size_t hash)
        ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      GrainKey key(activation->grain_id(), hash);
      Entry& entry = entries[key];
      entry.activation = std::move(activation);
      return entry;
    }
    // Removes the entry and returns it.
    Entry Remove(const GrainKey& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      auto node = entries.extract(key);
      ShrinkIfSparse(entries);
      return std::move(node.mapped());
    }

    struct Hash {
      size_t operator()(const GrainKey& key) const { return key.hash; }
    };
    struct Equal {
      bool operator()(const GrainKey& a, const GrainKey& b) const { return *a.id == *b.id; }
    };

    mutable absl::Mutex mutex;
    std::unordered_map<GrainKey, Entry, Hash, Equal> entries ABSL_GUARDED_BY(mutex);
    std::vector<CellPtr<Activation>> abandoned ABSL_GUARDED_BY(mutex);  // replaced, but not ended
  };

  Shard& ShardOf(const GrainKey& key) { return shards_[key.hash >> kShardShift]; }
  std::array<Shard, 64>& shards() { return shards_; }

  size_t size() const {
    size_t size = 0;
    for (const Shard& shard : shards_) {
      absl::MutexLock lock(&shard.mutex);
      size += shard.entries.size();
    }
    return size;
  }
  // Calls `visit` with the CellPtr of each activation, under the lock of its shard.
  template <typename Visit>
  void ForEach(const Visit& visit) const {
    for (const Shard& shard : shards_) {
      absl::MutexLock lock(&shard.mutex);
      for (const auto& [key, entry] : shard.entries) visit(entry.activation);
    }
  }
  template <typename Visit>
  void ForEachAbandoned(const Visit& visit) const {
    for (const Shard& shard : shards_) {
      absl::MutexLock lock(&shard.mutex);
      for (const auto& activation : shard.abandoned) visit(activation);
    }
  }

  // Implements GrainHost::Inject().
  void Inject(StepFault fault) {
    for (Shard& shard : shards_) {
      absl::MutexLock lock(&shard.mutex);
      for (auto& [key, entry] : shard.entries) {
        if (fault == StepFault::kForgetActivation &&
            entry.activation->state() != ActivationState::kActivating) {
          // Leaked on purpose: the activation continues to run.
          shard.Remove(key).activation.release();
          return;
        }
        if (fault == StepFault::kLoseWaiting && entry.next != nullptr &&
            !entry.next->messages.empty()) {
          return entry.next->messages.pop_back();
        }
      }
    }
  }

 private:
  // Shards use the top six bits of the hash, buckets the low ones.
  static constexpr int kShardShift = 58;

  std::array<Shard, 64> shards_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_ACTIVATION_TABLE_H_
