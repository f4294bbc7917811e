// The activations that calling threads have placed on this member without the executor.
//
// If a member both owns a grain's partition and is its host, no other member takes part in the placement.
// The calling thread then does the work of all three roles, under the lock of one shard.
//
//   if (!local.TryActivate(id, deadline, done)) PostToExecutor(..directory.Locate(id, ..));
//
// Two rules keep the invariants of the directory:
//   - A thread places a grain only under a LocalPermit. The executor withdraws it before a view, a freeze or
//     a retirement takes effect, and that waits for the threads which are using it.
//   - A grain is either in this table or in those of the roles, never in both. Each record of a role holds a
//     Claim, which keeps threads from placing the grain. Taking a Claim hands an activation over to the roles.
// So only the plain case is handled here. An activation that fails, is slow, or that another member asks
// about is handed over, and continues as one that its host has reported.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_ACTIVATIONS_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_ACTIVATIONS_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/grain_directory.h"

namespace quern::cluster::internal {

class LocalPermit;

// An activation that has not started after one to two times this is handed over, because only the
// executor has timers for its caller.
inline constexpr Duration kLocalStartPatience = std::chrono::milliseconds(100);
// A caller with less time than this is left to the executor from the beginning.
inline constexpr Duration kLocalDeadlineMin = std::chrono::milliseconds(500);

// Shared, because the runtime may report a start after the node was destroyed.
class LocalActivations : public std::enable_shared_from_this<LocalActivations> {
 public:
  // As NetworkPort::Activate(). Thread-safe. Within the call, `done` may only report a failure.
  using Activate = std::function<void(const GrainId&, const Epoch&, DirectoryPort::ActivateDone)>;

  // An activation that is handed over.
  struct Grain {
    Epoch epoch;
    GrainDirectory::LocateDone caller{};  // empty once it is active
    Time deadline = kNever;               // of the caller
  };

  // The roles of the directory. They are called on the executor, and no lock is held.
  class Roles {
   public:
    virtual ~Roles() = default;
    virtual void Adopt(const GrainId& id, Grain grain) = 0;
    // Reports the result of an activation that was adopted while it started.
    virtual void OnStarted(const GrainId& id, const Epoch& epoch,
                           const StatusOr<ActivationInfo>& info) = 0;
    virtual void OnSlowOnesAdopted() = 0;
  };

  // Keeps threads from placing a grain while it lives. Executor only; must not outlive the table.
  class Claim {
   public:
    Claim() = default;
    Claim(Claim&& other) noexcept
        : table_(std::exchange(other.table_, nullptr)), hash_(other.hash_) {}
    Claim& operator=(Claim&& other) noexcept {
      std::swap(table_, other.table_);
      std::swap(hash_, other.hash_);
      return *this;
    }
    ~Claim() {
      if (table_ != nullptr) table_->Release(hash_);
    }

   private:
    friend class LocalActivations;
    Claim(LocalActivations* table, size_t hash) : table_(table), hash_(hash) {}

    LocalActivations* table_ = nullptr;
    size_t hash_ = 0;
  };

  // Creates a table that stays empty, for a directory that runs on its executor alone.
  LocalActivations() = default;
  // `executor` is that of the directory. `clock` is used only while there is a permit.
  LocalActivations(Activate activate, std::shared_ptr<Executor> executor, Clock& clock);

  // Activates the grain here, if the permit covers it and the directory knows nothing about it. Otherwise
  // returns false and drops `done`. `done` is as in GrainDirectory::Locate(), but may get this activation
  // on any thread, even before the call has returned. Thread-safe.
  bool TryActivate(const GrainId& id, Time deadline, GrainDirectory::LocateDone done);

  // ---- Executor only

  bool enabled() const { return !shards_.empty(); }
  void SetRoles(Roles* roles) { roles_ = roles; }

  // When these return, the runtime has every activation that was placed under the former value.
  void SetPermit(const std::shared_ptr<const LocalPermit>& permit);  // null: none
  void SetServingUntil(Time until);

  // Claims the grain, and hands its activation over if it is in this table.
  Claim Take(const GrainId& id);
  void HandOver(const GrainId& id) { Take(id); }
  void HandOverIf(absl::FunctionRef<bool(const GrainId&)> selects);
  void HandOverStarting();

  // Forgets an activation that has ended. Returns false if it is not active in this table.
  bool End(const GrainId& id, const Epoch& epoch);

  Epoch EpochOf(const GrainId& id) const;  // zero if it is not in this table
  void AppendTo(std::vector<ActivationInfo>* all) const;
  uint64_t placements() const { return placements_.load(); }
  size_t size() const { return placements() - removed_; }

  // The counter of the epochs that this member assigns, here and as PartitionOwner.
  uint64_t counter() const { return counter_.load(); }
  uint64_t NextCounter() { return ++counter_; }
  void RaiseCounter(uint64_t at_least);

 private:
  struct Start {
    Location location;
    GrainDirectory::LocateDone caller;
    Time deadline;
    bool is_old = false;  // HandOverSlowOnes() has seen it
  };

  // `placing` is held until the runtime has the activation, which may report a failure within that call.
  // So the tables have a lock of their own, which is taken second.
  struct alignas(64) Shard {
    absl::Mutex placing;
    std::shared_ptr<const LocalPermit> permit ABSL_GUARDED_BY(placing);
    Time serving_until ABSL_GUARDED_BY(placing) = Time::min();
    // The hashes of the claimed grains. A collision only leaves another grain to the executor.
    std::unordered_multiset<size_t> claims ABSL_GUARDED_BY(placing);

    mutable absl::Mutex mutex;
    std::unordered_map<GrainId, Start, GrainIdHash> starting ABSL_GUARDED_BY(mutex);
    std::unordered_map<GrainId, Epoch, GrainIdHash> active ABSL_GUARDED_BY(mutex);
  };

  // Uses the high bits, because the tables inside the shard use the low ones.
  size_t IndexOf(size_t hash) const { return (hash >> 48) % shards_.size(); }
  void Release(size_t hash);
  std::optional<Grain> Extract(Shard& shard, const GrainId& id);
  void OnStarted(const GrainId& id, const Epoch& epoch, const StatusOr<ActivationInfo>& info);
  void WatchStarts();
  void HandOverSlowOnes();
  // Returns the starting grains that `selects` accepts.
  std::vector<GrainId> Starting(absl::FunctionRef<bool(Start&)> selects);

  const Activate activate_;
  const std::shared_ptr<Executor> executor_;
  Clock* const clock_ = nullptr;
  std::vector<Shard> shards_;
  Roles* roles_ = nullptr;             // executor only
  uint64_t removed_ = 0;               // executor only
  std::atomic<bool> watching_{false};  // a timer will call HandOverSlowOnes()
  alignas(64) std::atomic<uint64_t> counter_{0};
  std::atomic<uint64_t> placements_{0};
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_ACTIVATIONS_H_
