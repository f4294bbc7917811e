// Remembers the highest epoch seen of each grain, so that messages from superseded activations are
// rejected (docs/internals/runtime.md).
//
//   EpochGuard guard;
//   guard.Raise(id, epoch);                        // this activation is the newest known
//   Status fresh = guard.Check(stamp);             // ABORTED, stale_epoch, for an older one
//
// Memory is bounded: a full shard forgets one of its least recently used grains and would then accept
// messages from its older activations. The state store still rejects their writes. Thread-safe;
// never suspends.

#ifndef QUERN_RUNTIME_SRC_NETWORK_EPOCH_GUARD_H_
#define QUERN_RUNTIME_SRC_NETWORK_EPOCH_GUARD_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>

#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/flat_table.h"
#include "quern/runtime/internal/grain_key.h"
#include "quern/runtime/internal/short_lock.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class EpochGuard {
 public:
  explicit EpochGuard(size_t grains_max = kSenderEpochsMax);  // 10.5 MB when full of short keys

  // Remembers `epoch` unless a higher one is known. Returns false if one is.
  bool Raise(const GrainKey& key, const Epoch& epoch);

  // Checks the epoch of a message's sender, and remembers it if it is the highest. Returns OK for
  // senders that are not grains or have no epoch.
  //   ABORTED  (stale_epoch) a higher epoch of that grain is known
  Status Check(const SenderStamp& from);

  // Acts as Check() for a grain with an epoch. Until `hold` ends, other calls for that grain wait. Unless the message
  // `is_from_peer`, only an epoch that has passed a check supersedes it, and nothing is remembered.
  using Hold = std::optional<ShortLock::Holder>;
  Status CheckAndHold(const SenderStamp& from, bool is_from_peer, Hold& hold);

  // Begins to load what a later call for that grain needs.
  void Prefetch(const GrainKey& key) const { ShardOf(key).by_hash.Prefetch(key.table_id()); }

  // Forgets all grains.
  void Clear() { Shrink(0); }
  // Forgets all but about so many of the grains that were used last, and frees their memory.
  void Shrink(size_t grains);
  // Frees memory without admitting a stale sender: it forgets only grains that ran outside a cluster.
  void Compact();

  // Returns the zero epoch if the grain is unknown or forgotten.
  Epoch Highest(const GrainKey& key) const { return Find(key).highest; }
  // Likewise, for the epochs that have passed Check().
  Epoch HighestHeard(const GrainKey& key) const { return Find(key).heard; }

 private:
  struct Epochs {
    Epoch highest;
    Epoch heard;
  };
  struct Entry {
    GrainId id;
    Epochs epochs;
  };
  struct Slot {
    uint32_t entry = 0;    // its index
    uint32_t used_at = 0;  // the `uses` of its shard, which wrap around
  };

  struct alignas(64) Shard {
    Slot* Find(const GrainKey& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
    // Keeps the `count` entries that were used last among those that `stays` accepts.
    void Keep(size_t count, absl::FunctionRef<bool(const Epochs&)> stays);

    ShortLock mutex;
    uint32_t uses ABSL_GUARDED_BY(mutex) = 0;
    FlatTable<Slot> by_hash;  // all but Prefetch() needs the mutex
    std::vector<Entry> entries ABSL_GUARDED_BY(mutex);
  };
  static constexpr size_t kShards = 16;
  static constexpr int kShardShift = 60;  // shards use the top four bits of the hash

  // Locks the grain's shard by `hold`, raises the epoch to at least `epoch`, and returns the highest one known.
  Epoch RaiseTo(const GrainKey& key, const Epoch& epoch, bool is_heard, Hold& hold);
  // Likewise, but only returns HighestHeard(), or `epoch` if that is higher.
  Epoch HeardAbove(const GrainKey& key, const Epoch& epoch, Hold& hold);
  Epochs Find(const GrainKey& key) const;
  // Adds a grain without epochs. A full shard forgets another one.
  Slot& Add(Shard& shard, const GrainKey& key) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex);

  Shard& ShardOf(const GrainKey& key) const { return shards_[key.hash >> kShardShift]; }

  const size_t shard_grains_max_;
  mutable std::array<Shard, kShards> shards_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NETWORK_EPOCH_GUARD_H_
