// Remembers the highest epoch seen of each grain, so that messages from superseded activations are
// rejected (docs/internals/runtime.md).
//
//   EpochGuard guard;
//   guard.Raise(id, epoch);                        // this activation is the newest known
//   Status fresh = guard.Check(stamp);             // ABORTED, stale_epoch, for an older one
//
// Memory is bounded: a full shard forgets the least recently used grain and would then accept
// messages from its older activations. The state store still rejects their writes. Thread-safe;
// never suspends.

#ifndef QUERN_RUNTIME_SRC_NETWORK_EPOCH_GUARD_H_
#define QUERN_RUNTIME_SRC_NETWORK_EPOCH_GUARD_H_

#include <array>
#include <cstddef>
#include <list>
#include <optional>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/container/flat_hash_set.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class EpochGuard {
 public:
  explicit EpochGuard(size_t grains_max = kSenderEpochsMax);  // 11 MB when full of short keys

  // Remembers `epoch` unless a higher one is known. Returns false if one is.
  bool Raise(const GrainId& id, const Epoch& epoch);

  // Checks the epoch of a message's sender, and remembers it if it is the highest. Returns OK for
  // senders that are not grains or have no epoch.
  //   ABORTED  (stale_epoch) a higher epoch of that grain is known
  Status Check(const SenderStamp& from);

  // Acts as Check() for a grain with an epoch. Until `hold` ends, other calls for that grain wait. Unless the message
  // `is_from_peer`, only an epoch that has passed a check supersedes it, and nothing is remembered.
  using Hold = std::optional<absl::MutexLock>;
  Status CheckAndHold(const SenderStamp& from, bool is_from_peer, Hold& hold);

  // Forgets all grains.
  void Clear();
  // Forgets all but about so many of the grains that were used last, and frees their memory.
  void Shrink(size_t grains);
  // Frees memory without admitting a stale sender: it forgets only grains that ran outside a cluster,
  // and moves the other entries together.
  void Compact();

  // Returns the zero epoch if the grain is unknown or forgotten.
  Epoch Highest(const GrainId& id) const { return Find(id).highest; }
  // Likewise, for the epochs that have passed Check().
  Epoch HighestHeard(const GrainId& id) const { return Find(id).heard; }

 private:
  struct Epochs {
    Epoch highest;
    Epoch heard;
  };
  using Entry = std::pair<GrainId, Epochs>;
  using Entries = std::list<Entry>;

  struct IdHash {
    using is_transparent = void;
    size_t operator()(const GrainId& id) const { return GrainIdHash()(id); }
    size_t operator()(Entries::const_iterator entry) const { return GrainIdHash()(entry->first); }
  };
  struct IdEq {
    using is_transparent = void;
    static const GrainId& IdOf(const GrainId& id) { return id; }
    static const GrainId& IdOf(Entries::const_iterator entry) { return entry->first; }
    template <typename A, typename B>
    bool operator()(const A& a, const B& b) const {
      return IdOf(a) == IdOf(b);
    }
  };

  struct Shard {
    mutable absl::Mutex mutex;
    Entries by_use ABSL_GUARDED_BY(mutex);  // least recently used last
    absl::flat_hash_set<Entries::iterator, IdHash, IdEq> by_id ABSL_GUARDED_BY(mutex);
  };
  static constexpr size_t kShards = 16;
  // Shards use the top four bits of the hash, the sets the low ones.
  static constexpr int kShardShift = 60;

  // Locks the grain's shard by `hold`, raises the epoch to at least `epoch`, and returns the highest one known.
  Epoch RaiseTo(const GrainId& id, const Epoch& epoch, bool is_heard, Hold& hold);
  // Likewise, but only returns HighestHeard(), or `epoch` if that is higher.
  Epoch HeardAbove(const GrainId& id, const Epoch& epoch, Hold& hold);
  Epochs Find(const GrainId& id) const;

  static size_t PlaceOf(const GrainId& id) { return GrainIdHash()(id) >> kShardShift; }
  Shard& ShardOf(const GrainId& id) { return shards_[PlaceOf(id)]; }
  const Shard& ShardOf(const GrainId& id) const { return shards_[PlaceOf(id)]; }

  const size_t shard_grains_max_;
  std::array<Shard, kShards> shards_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NETWORK_EPOCH_GUARD_H_
