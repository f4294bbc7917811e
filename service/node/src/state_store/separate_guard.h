// The StoreGuard of a state store that is no part of a control plane. It decides when to run the StoreAudit, and
// answers the calls that wait for one (docs/internals/stores.md).
//
// Thread-safe, unless stated otherwise. Callbacks run at once, or on a thread of its own.

#ifndef QUERN_NODE_SRC_STATE_STORE_SEPARATE_GUARD_H_
#define QUERN_NODE_SRC_STATE_STORE_SEPARATE_GUARD_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "control_plane/lost_values.h"
#include "quern/cluster/store_guard.h"
#include "quern/cluster/wake_event.h"
#include "quern/runtime/internal/store_audit.h"
#include "quern/runtime/internal/store_probe.h"
#include "state_store/first_saves.h"
#include "state_store/last_save.h"
#include "state_store/store_lease.h"
#include "state_store/store_witnesses.h"

namespace quern::internal {

class SeparateGuard final : public cluster::StoreGuard {
 public:
  // The references must live until Stop().
  struct Options {
    StateStore& store;
    std::string name;
    // A store of the program's own may be unavailable at the start, or refuse the records of the audit.
    bool is_programs = false;
    const StoreLease* lease = nullptr;  // of such a store; no audit passes until it is held
    bool may_be_unaudited = false;      // such a store serves until its first audit has passed
    bool accepts_losses = false;
    std::vector<std::string> accepted_losses = {};
    Duration audit_every;  // while the node is idle
    LostValues& lost_values;
    Logger& logger;
  };

  // `last_save` is for a state file whose node has a data folder, and otherwise null.
  SeparateGuard(Options options, std::unique_ptr<StoreWitnesses> witnesses,
                std::unique_ptr<LastSave> last_save);
  ~SeparateGuard() override { Stop(); }

  // Returns true if the store has an import that no node has seen. Only before Begin(). Blocks the thread.
  StatusOr<bool> IsNewlyRestored();
  // Accepts an import, and leaves any other store untouched. Only before Begin(). Blocks the thread.
  Status NoticeRestore();
  // Runs the first audit, and starts the thread. A loss is no error. Blocks the thread.
  //   UNAVAILABLE  The store has failed for `timeout`.
  Status Begin(Duration timeout);
  // Tells the witnesses of the last writes first. Owner only. Idempotent. Blocks the thread.
  void Stop() override;

  void Verify(Duration timeout, Done done) override;
  void AcceptLoss(Duration timeout, Accepted done) override;
  void AcceptLossById(std::string id, Duration timeout, Accepted done) override;
  void AcceptRestore(Duration timeout, Done done) override;
  void Flush(Duration timeout, Done done) override;
  void NoteWrite(cluster::CasOutcome outcome, bool creates) override;
  void NoteVanished(uint64_t revision) override;
  const std::string& name() const override { return options_.name; }
  // The failure of a database is reported by its lease.
  cluster::StoreHealth health() const override;

  // Returns what Verify() would, as far as the audits so far show.
  Status LastVerdict() const;
  StateStore& store() const { return options_.store; }
  // Returns true if the answer to a claim that began at that time needs no Verify().
  bool Vouches(Time claim_began);
  // Only its thread-safe methods may be called.
  StoreAudit& audit() { return audit_; }
  // Returns null if the audit can check the last saves, or the store has none. Thread-safe.
  FirstSaves* first_saves() {
    return is_shared_ && probe_ == nullptr && !is_unguarded_ ? &first_saves_ : nullptr;
  }
  // May return null. Thread-safe.
  LastSave* last_save() const { return last_save_.get(); }
  bool has_only_async_standbys() const { return has_only_async_standbys_; }

 private:
  enum class Wish : uint8_t { kVerify, kFlush, kAcceptById, kAccept };

  struct Waiter {
    Wish wish = Wish::kVerify;
    Time deadline;
    Accepted done;
    std::string loss_id = {};  // for kAcceptById
    bool is_served = false;    // an audit has begun after it
  };

  void Wait(Wish wish, Duration timeout, Accepted done, std::string loss_id = {});
  std::vector<Waiter> TakeWaiters(absl::FunctionRef<bool(const Waiter&)> is_taken);
  void Raise(std::atomic<bool>& flag);
  std::optional<uint64_t> Connections() const;

  void Serve();
  Time NextAudit() const;
  Status Audit();
  StatusOr<std::string> RunAudit(StoreAudit::Request request);
  StoreAudit::Request NextRequest(std::optional<uint64_t> connections);
  void OnAudited(const std::string& accepted, std::optional<uint64_t> connections);
  void RefuseIfLossShows();
  void OnFailed(const Status& why);
  void OnRejected(const Status& why);
  // Fails the waiters whose time is over. Returns false if Stop() waits no longer.
  bool KeepsWaiting();

  const Options options_;
  const bool is_shared_ = options_.store.seen_by_other_processes();
  const StoreProbe* const probe_ = StoreProbe::Of(options_.store);
  StoreAudit audit_;
  FirstSaves first_saves_{options_.store, *this};
  const std::unique_ptr<LastSave> last_save_;
  cluster::WakeEvent wake_;
  std::atomic<bool> has_written_ = false;  // since the last audit began
  std::atomic<bool> is_wanted_ = false;    // likewise: a new grain, or a refused write
  std::atomic<bool> is_unguarded_ = false;
  std::atomic<bool> has_only_async_standbys_ = false;
  std::atomic<Time> stop_by_ = kNever;

  mutable absl::Mutex mutex_;
  std::vector<Waiter> waiters_ ABSL_GUARDED_BY(mutex_);  // one per call of the store at most
  std::string loss_ ABSL_GUARDED_BY(mutex_);  // empty while a loss that has shown lacks its id
  Time vouches_until_ ABSL_GUARDED_BY(mutex_) = Time::min();
  std::optional<uint64_t> audited_connections_ ABSL_GUARDED_BY(mutex_);

  // Used by the thread only, once it runs.
  std::unique_ptr<StoreWitnesses> witnesses_;
  std::vector<StoreMark> witnessed_;     // not yet checked
  std::optional<StoreMark> last_saved_;  // by an earlier process; checked until an audit ends
  uint64_t kept_round_ = 0;
  std::string logged_loss_;
  Time began_at_ = {};  // of the last audit
  Time ended_at_ = {};
  Duration took_ = Duration::max();
  Duration usual_time_ = {};  // of an audit; a single stall does not count
  Time identity_due_ = Time::min();
  Time watches_until_ = Time::min();
  Status last_error_;
  bool is_rejected_ = false;  // the last audit, by a store that has never passed one

  std::thread thread_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_SEPARATE_GUARD_H_
