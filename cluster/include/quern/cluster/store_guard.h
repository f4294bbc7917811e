// A missing record means that a grain is new, or that the store has lost it. A StoreGuard tells the two
// apart for one control plane that holds grain state (docs/internals/stores.md).
//
// It keeps the census: a record with the id of the store and the number of its states, which falls
// only by a deletion that it names. If the store contradicts the census, or what this process knows of it, the guard writes the loss
// into the census. All guards of that store then report it until one of them accepts it. A
// ControlPlaneStateStore refuses all claims and saves meanwhile, and asks its guard before it grants a claim
// without a state.
//
// Thread-safe, except for Stop(). Callbacks run on the executor.

#ifndef QUERN_CLUSTER_STORE_GUARD_H_
#define QUERN_CLUSTER_STORE_GUARD_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"

namespace quern::cluster {

// The part of a census that a process keeps across its restarts.
struct KnownCensus {
  uint64_t id = 0;  // 0: the process knows no store
  uint64_t round = 0;
  uint64_t records = 0;
  uint64_t revision = 0;  // of the last save that the store has acknowledged to this process

  bool operator==(const KnownCensus&) const = default;
};

// Returns the id of a store as operators read and write it: 16 hexadecimal digits.
std::string CensusIdText(uint64_t id);

// Answers with the id of the store if that is not the one with `expected_id`, and no restore has put it in that
// one's place. Otherwise, and if the store has no id yet, it answers with 0. It only reads.
void FindOtherCensusId(ControlPlane& plane, const std::string& cluster, uint64_t expected_id,
                       Duration timeout, std::function<void(StatusOr<uint64_t>)> done);

// A process that others ask for its evidence of a loss, and that asks them.
struct WitnessOptions {
  std::string name;     // for messages
  Duration lease;       // the others wait so long for its answer
  std::string process;  // the argument of their `has_exited`, which is false in doubt
  std::function<bool(const std::string& process)> has_exited;
  // Until this returns true, the process claims only records of its own, and waits for no witness. Thread-safe.
  std::function<bool()> may_serve = [] { return true; };
};

struct StoreGuardOptions {
  std::string cluster;
  std::string name = "control_plane";  // of the plane, for logs and metrics
  uint64_t pinned_id = 0;              // the id that the store must have; 0: any
  KnownCensus known = {};              // from an earlier run
  // Receives each new state of the census that reports no loss. It must not block.
  std::function<void(const KnownCensus&)> on_census = nullptr;
  bool accepts_losses = false;  // each one, as soon as it is noticed
  // The pause between two audits while no record is created. It must be below the lease.
  Duration audit_every = std::chrono::seconds(5);
  Clock* clock = &SystemClock();
  Random* random = &SystemRandom();
  Logger* logger = &NullLogger();
  // Is called when any guard has accepted a loss or a restore since this one first verified the store.
  // It must not block.
  std::function<void()> on_acceptance = nullptr;
  std::vector<std::string> accepted_losses = {};  // their ids, which StoreHealth::loss ends with
  // Is called when this guard begins to report a loss. It must not block.
  std::function<void()> on_loss = nullptr;
  std::optional<WitnessOptions> witness = {};  // only counts if the plane reports interruptions
};

struct StoreHealth {
  std::string loss = {};     // how the loss has shown; empty if there is none, or it is accepted
  std::string failure = {};  // the last error, once all calls have failed for kStoreFailingAfter
  std::string damage = {};   // the last grain whose record the store cannot read, while that lasts
};

class StoreGuard {
 public:
  using Done = std::function<void(Status)>;
  using Accepted = std::function<void(StatusOr<std::string>)>;

  // kNone: no audit has passed yet, or one has met a sign of a loss and has not ended.
  enum class Finding : uint8_t { kNone, kIntact, kLost };

  // Starts a guard. `plane` and `executor` must live until Stop(). The operations of a state store
  // share the guard, and may end after that.
  static std::shared_ptr<StoreGuard> Start(ControlPlane& plane, Executor& executor,
                                           StoreGuardOptions options);

  virtual ~StoreGuard() = default;

  // Answers waiting and later calls with CANCELLED. Executor only.
  virtual void Stop() = 0;

  // Audits the store. OK means that a record which was missing before this call has never existed, or
  // that its loss is accepted. Calls that wait together share one audit.
  //   DATA_LOSS    The store has lost records. The message names the ways out.
  //   UNAVAILABLE  The store, or another witness, did not answer in time.
  virtual void Verify(Duration timeout, Done done) = 0;

  // The same, but it waits for no other witness. That suffices for a save, which names the revision that it expects.
  virtual void VerifyForSave(Duration timeout, Done done) { Verify(timeout, std::move(done)); }

  // Returns true while each claim needs Verify(), even with Finding::kIntact.
  virtual bool AwaitsWitnesses() const { return false; }

  // Accepts the loss, and returns how it had shown; "" if there is none.
  //   DEADLINE_EXCEEDED  The store did not answer in time. The loss may have been accepted.
  virtual void AcceptLoss(Duration timeout, Accepted done) = 0;

  // The same, but only if the loss has this id.
  virtual void AcceptLossById(std::string id, Duration timeout, Accepted done) = 0;

  // Accepts the store as it is after a restore, also in place of the store that the next node expects.
  // Fails as AcceptLoss().
  virtual void AcceptRestore(Duration timeout, Done done) = 0;

  // Makes the census count the records that this process has created. Fails as AcceptLoss().
  virtual void Flush(Duration timeout, Done done) = 0;

  // Flushes for the last time, so that no other process waits for this one any more.
  virtual void Leave(Duration timeout, Done done) { Flush(timeout, std::move(done)); }

  // A state store reports the outcome of each write. `creates` is true if it expected no record.
  virtual void NoteWrite(CasOutcome outcome, bool creates) = 0;

  // A state store reports proof that a record which was written at `revision` has vanished.
  virtual void NoteVanished(uint64_t revision) = 0;

  // A state store reports the revision of each save that the store has acknowledged.
  virtual void NoteSaved(uint64_t /*revision*/) {}

  // A writer reports the revision of each write with CasResult::adds_record, at most once.
  virtual void NoteCreated(uint64_t /*revision*/) {}

  // A state store reports that the plane has answered the read of a grain's record with DATA_LOSS.
  virtual void NoteDamaged(const std::string& /*grain*/, const std::string& /*key*/) {}

  virtual const std::string& name() const = 0;
  virtual StoreHealth health() const = 0;

  // Returns what the audits have found so far. It costs one load.
  Finding finding() const { return finding_.load(std::memory_order_acquire); }

 protected:
  void set_finding(Finding finding) { finding_.store(finding, std::memory_order_release); }

 private:
  std::atomic<Finding> finding_ = Finding::kNone;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_STORE_GUARD_H_
