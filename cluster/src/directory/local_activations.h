// The placements and activations that workers have made on this member without the executor.
//
// A placement has three steps. The owner of the partition grants an epoch, the host starts the grain under it, and
// the owner notes that. Each step runs on the thread that asks for it, under the lock of one shard. WorkerPlacer
// leads from one to the next. A member that is both owner and host takes all steps at once.
//
// Two rules keep the invariants of the directory:
//   - A thread takes a step only under a LocalPermit. The executor withdraws it before a view, a freeze or
//     a retirement takes effect, and that waits for the threads which are using it.
//   - A grain is either in this table or in those of the roles, never in both. Each record of a role holds a
//     Claim, which keeps threads from placing the grain. Taking a Claim hands a record over to the roles.
// So only the plain case is handled here. An activation that fails, is slow, or that another member asks
// about is handed over, and continues as one that its host has reported. A grant that is not confirmed continues
// as an order whose answer was lost: the owner asks the host, which then refuses that epoch unless it has begun.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_ACTIVATIONS_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_ACTIVATIONS_H_

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_set>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/container/inlined_vector.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "directory/past_activations.h"
#include "quern/cluster/grain_directory.h"
#include "quern/runtime/internal/flat_table.h"
#include "quern/runtime/internal/grain_key.h"

namespace quern::cluster::internal {

class LocalPermit;

// A grain that is not known to have started after one to two times this is handed over, because only the
// executor has timers for it.
inline constexpr Duration kLocalStartPatience = std::chrono::milliseconds(100);

// One step of a placement. An epoch without a counter asks the owner for one.
struct PlacementStep {
  remoting::ProcessId host{};
  Epoch epoch{};
};

struct StepResult {
  Epoch epoch{};  // zero if the grain is left to GrainDirectory::Locate()
  bool is_active = false;
};
using StepDone = std::function<void(const StepResult&)>;

// Shared, because the runtime may report a start after the node was destroyed.
class LocalActivations : public std::enable_shared_from_this<LocalActivations> {
 public:
  // As NetworkPort::Activate(). Thread-safe. Within the call, `done` may only report a failure.
  using Activate = std::function<void(const GrainId&, const Epoch&, DirectoryPort::ActivateDone)>;

  // The part of this member in the placement of a grain.
  enum class Part : uint8_t { kOwner, kHost, kBoth };

  struct Record {
    Epoch epoch;
    remoting::ProcessId host{};
    Part part = Part::kBoth;
    bool is_active = false;
  };

  // The roles of the directory. They are called on the executor, and no lock is held.
  class Roles {
   public:
    virtual ~Roles() = default;
    virtual void Adopt(const GrainId& id, const Record& record) = 0;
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

  // ---- Thread-safe

  // Returns null while there is none. The grain only chooses the shard.
  std::shared_ptr<const LocalPermit> PermitFor(const GrainId& id);

  // Takes the step, if the permit covers it and the roles know nothing about the grain. Unless `only_new`, a
  // repeated step gets the result of the first one. `done` runs on any thread, perhaps within the call.
  void TakeStep(const GrainId& id, const PlacementStep& step, bool only_new, StepDone done);

  // The epochs that this host refuses. Add one only while the grain is claimed, unless this member owns it.
  EndedEpochs& ended() { return ended_; }

  // ---- Executor only

  bool enabled() const { return !shards_.empty(); }
  void SetRoles(Roles* roles) { roles_ = roles; }

  // When these return, the runtime has every activation that was placed under the former value.
  void SetPermit(const std::shared_ptr<const LocalPermit>& permit);  // null: none
  void SetServingUntil(Time until);

  // Claims the grain, and hands its activation over if it is in this table.
  Claim Take(const GrainId& id);
  void HandOver(const GrainId& id) { Take(id); }
  void HandOverIf(absl::FunctionRef<bool(const GrainId&, const Record&)> selects);
  void HandOverStarting();

  // Forgets an activation that has ended. Returns false unless it is active in this table as Part::kBoth.
  bool End(const GrainId& id, const Epoch& epoch);

  Epoch EpochOf(const GrainId& id) const;  // zero unless this table has it as the host
  // `visit` runs under a lock.
  void ForEach(absl::FunctionRef<void(const GrainId&, const Record&)> visit) const;
  uint64_t placements() const { return placements_.load(); }
  size_t count(Part part) const { return counts_[static_cast<size_t>(part)].load(); }
  size_t hosted() const { return count(Part::kHost) + count(Part::kBoth); }
  size_t owned() const { return count(Part::kOwner) + count(Part::kBoth); }

  // The counter of the epochs that this member assigns, here and as PartitionOwner.
  uint64_t counter() const { return counter_.load(); }
  uint64_t NextCounter() { return ++counter_; }
  void RaiseCounter(uint64_t at_least);

 private:
  using GrainKey = quern::internal::GrainKey;

  struct Placed {
    GrainId id;
    Record record;
  };

  using Callers = absl::InlinedVector<StepDone, 1>;

  struct Start {
    std::unique_ptr<Placed> placed;
    Callers callers{};
    mutable bool is_old = false;  // HandOverSlowOnes() has seen it
  };

  // `placing` is held until the runtime has the activation, which may report a failure within that call.
  // So the tables have a lock of their own, which is taken second.
  struct alignas(64) Shard {
    // These return null if the table lacks the grain. Two grains may have the same hash, so the name decides.
    Start* FindStarting(const GrainKey& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
    std::unique_ptr<Placed>* FindActive(const GrainKey& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);

    absl::Mutex placing;
    std::shared_ptr<const LocalPermit> permit ABSL_GUARDED_BY(placing);
    Time serving_until ABSL_GUARDED_BY(placing) = Time::min();
    // The hashes of the claimed grains. A collision only leaves another grain to the executor.
    std::unordered_multiset<size_t> claims ABSL_GUARDED_BY(placing);

    mutable absl::Mutex mutex;
    quern::internal::FlatTable<Start> starting ABSL_GUARDED_BY(mutex);
    quern::internal::FlatTable<std::unique_ptr<Placed>> active ABSL_GUARDED_BY(mutex);
  };

  Shard& ShardOf(size_t hash) const;
  void Release(size_t hash);
  // Returns the result of the step, or nothing if it waits for an activation, which takes `done`.
  std::optional<StepResult> Begin(const GrainId& id, const PlacementStep& step, bool only_new,
                                  StepDone& done);
  // Moves a starting grain to the active ones. Returns its callers, or nothing if it does not start here.
  static std::optional<Callers> Settle(Shard& shard, const GrainKey& key, const Epoch& epoch);
  std::atomic<size_t>& CountOf(Part part) { return counts_[static_cast<size_t>(part)]; }
  static std::optional<Start> Extract(Shard& shard, const GrainKey& key);
  void OnStarted(const GrainKey& key, const Epoch& epoch, const StatusOr<ActivationInfo>& info);
  void WatchStarts();
  void HandOverSlowOnes();
  // Returns the starting grains that `selects` accepts.
  std::vector<GrainId> Starting(absl::FunctionRef<bool(const Start&)> selects);

  const Activate activate_;
  const std::shared_ptr<Executor> executor_;
  Clock* const clock_ = nullptr;
  mutable std::vector<Shard> shards_;
  Roles* roles_ = nullptr;  // executor only
  EndedEpochs ended_{kEndedActivationsMax};
  std::atomic<bool> watching_{false};  // a timer will call HandOverSlowOnes()
  alignas(64) std::atomic<uint64_t> counter_{0};
  std::atomic<uint64_t> placements_{0};
  std::array<std::atomic<size_t>, 3> counts_{};  // by Part
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_ACTIVATIONS_H_
