// The state that a GrainCaller keeps per grain, spread over shards with a lock each. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_NODE_CALLER_SHARDS_H_
#define QUERN_CLUSTER_SRC_NODE_CALLER_SHARDS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>

#include "calls/recent_tells.h"
#include "calls/waiting_line.h"
#include "quern/runtime/internal/short_lock.h"

namespace quern::cluster {

using quern::internal::ShortLock;

class CallerShards {
 public:
  static constexpr size_t kCount = 64;

  // Each grain belongs to one shard. Messages are queued and sent while its lock is held, so that
  // none can overtake those that wait. Some are refused there, so a DeadLetterHold surrounds the
  // lock: a subscriber to dead letters may send to a grain of the same shard.
  struct alignas(64) Shard {
    ShortLock mutex;
    std::unordered_map<GrainId, WaitingLine, GrainIdHash> waiting ABSL_GUARDED_BY(mutex);
    RecentTells recent ABSL_GUARDED_BY(mutex){kRecentTellsMax / kCount};
    // A timer is set, as always while `recent` is not empty. Written under the mutex.
    std::atomic<bool> recent_ages = false;
    uint64_t dropped_tells ABSL_GUARDED_BY(mutex) = 0;
    bool stopped ABSL_GUARDED_BY(mutex) = false;
    std::shared_ptr<const int> era ABSL_GUARDED_BY(mutex) = std::make_shared<const int>(0);
  };

  // `later` runs a closure when recent tells have aged by one step, unless this object is gone.
  explicit CallerShards(std::function<void(std::function<void()>)> later)
      : later_(std::move(later)) {}

  Shard& Of(const quern::internal::GrainKey& key) { return shards_[key.hash % kCount]; }

  // These six act as those of GrainCaller.
  bool HoldsFrom(const GrainId& id, const remoting::ProcessId& from);
  bool HasWaiting(const GrainId& id);
  bool HoldsUpTerm(const GrainId& id, uint64_t term);
  std::set<std::string> AskersOf(const GrainId& id);
  std::function<bool()> EarlierCallsHaveEnded();
  std::vector<quern::internal::UnfinishedWork> WaitingTells();

  // So do these two. `process` is a number that differs between nodes.
  void NoteMovingHome(const GrainId& id, uint64_t term);
  std::set<std::pair<GrainId, Epoch>> ForwardAfter(const std::function<bool(uint64_t)>& has_ended,
                                                   uint64_t process);

  bool HasWaitingTells(const GrainId& id);
  // Returns true if calls wait until the grain is located, and not for a busy store.
  bool IsLocating(const GrainId& id);
  // Returns true if they wait for a busy store.
  bool IsParked(const GrainId& id);

  // Counts the tells among calls that have left their line and are about to fail.
  void CountDropped(const GrainId& id, const WaitingLine::Calls& calls);

  // Notes a tell, if its sender is a grain. `shard` is that of the receiver.
  void NoteTell(Shard& shard, const GrainId& sender, const GrainId& receiver)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex) {
    if (sender.kind.empty()) return;
    shard.recent.Add(sender, receiver);
    if (shard.recent_ages) return;
    shard.recent_ages = true;
    AgeLater(shard);
  }

  // Returns the receivers of the recent tells of an activation that has ended. They are sorted, so that
  // a simulation repeats.
  std::vector<GrainId> TakeReceivers(const GrainId& sender);
  // Acts as WaitingLine::NoteEnded(), if the receiver has a line.
  void NoteEnded(const GrainId& receiver, const GrainId& sender, const Epoch& epoch);

  // Makes the calls of an activation that has ended count as the first ones of its successor on this node.
  void Inherit(const std::set<GrainId>& receivers, const GrainId& sender, const Epoch& ended,
               const Epoch& successor);

  // Fails the calls that wait, and marks each shard as stopped.
  void Stop();

 private:
  bool Holds(const GrainId& id, absl::FunctionRef<bool(const GrainCallPtr&)> is_wanted);

  void AgeLater(Shard& shard) {
    later_([this, &shard] {
      const ShortLock::Holder lock(shard.mutex);
      shard.recent.Age();
      shard.recent_ages = !shard.recent.empty();
      if (shard.recent_ages) AgeLater(shard);
    });
  }

  const std::function<void(std::function<void()>)> later_;
  std::array<Shard, kCount> shards_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_CALLER_SHARDS_H_
