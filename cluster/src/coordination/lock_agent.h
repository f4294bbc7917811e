// A LockAgent acts for all callers of one node on one lock. After each event it compares the two records
// of the lock with what the callers want, and begins the write or the read that is needed next
// (docs/internals/cluster.md). Executor only.
//
// A releaser writes the lock, reads the queue and sends a LockOffer; a waiter writes the queue and
// reads the lock. So one of them sees the other's write. Waiters also poll, in case an offer is
// lost. They do not watch, because etcd limits streams and a watch in NATS begins with a listing.
//
// Busy nodes near the store would win every compare-and-set against a distant one. So a process
// that keeps losing takes the lock through the queue, queues a barrier for its release, and enters
// the queue through a third record, the lobby. None of this matters for safety.
//
// A damaged record grants nothing. It is not deleted, because its holder may never read it again.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_LOCK_AGENT_H_
#define QUERN_CLUSTER_SRC_COORDINATION_LOCK_AGENT_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>

#include "coordination/cached_record.h"
#include "coordination/lock_callers.h"
#include "coordination/lock_rules.h"

namespace quern::cluster {

class LockAgent {
 public:
  LockAgent(LockContext& context, const KeySpace& keys, const LockName& name);

  void Add(std::shared_ptr<LockRequest> request);
  void Add(const std::shared_ptr<LockReading>& reading);
  void Withdraw(const LockRequest& request);

  // Begins the write or the read that is needed next.
  void Step();

  // Reads both records again if a caller waits or observes.
  void Refresh();

  // Reads the lock record again, even without such a caller.
  void Reread();

  // Called at intervals unless only_holds(). Refreshes records that are older than `poll_every`.
  void Tick(Duration poll_every);

  LockCallers& callers() { return callers_; }
  const LockName& name() const { return name_; }

  // Returns true if the agent may be destroyed: it has no callers, and nothing of it is in the records.
  bool idle() const { return callers_.empty() && is_quiet(); }

  // Returns true for one lease after a holder has lost the lock to a damaged record.
  bool lets_holders_stop() const { return context_.node.clock.Now() < holders_stop_by_; }

  bool has_records() const { return lock_.revision() != 0 || queue_.revision() != 0; }

  // Returns true if nothing will happen until a caller acts or the lease ends.
  bool only_holds() const;

 private:
  using Cause = CachedRecord::Cause;

  // The first waiter, while it could take the lock and does not.
  struct Stall {
    uint64_t revision = 0;
    uint64_t ticket = 0;
    Time since{};
  };

  void ForgetRetired();
  bool LacksRecord() const { return needs_record_ && lock_.revision() == 0; }
  void StepLobby(const LockSituation& situation, const QueuePlan& queue);
  bool ExamineHolders();
  std::string AskPresumedHolders();
  LockSituation Situation() const;
  std::optional<v1::LockClaim> Barrier() const;
  size_t Overtakes() const;
  void Offer(const LockPlan& plan);
  void Answer(const LockSituation& situation, const LockPlan& plan, const Status& impediment);
  LockState StateOf(const LockSituation& situation) const;
  Status Trouble() const;
  void OnLockChanged(Cause cause);
  void OnQueueChanged(Cause cause);
  uint64_t known_through() const { return std::min(lock_.fresh_through(), queue_.fresh_through()); }
  bool is_quiet() const { return !lock_.busy() && !queue_.busy() && !(lobby_ && lobby_->busy()); }

  LockContext& context_;
  const LockName name_;
  LockCallers callers_{context_};
  v1::LockRecord lock_value_;
  v1::LockQueue queue_value_;
  v1::LockQueue lobby_value_;
  CachedRecord lock_;
  CachedRecord queue_;
  std::optional<CachedRecord> lobby_;  // of a global lock
  // Each record is read until it is fresh through this number.
  uint64_t lock_wanted_through_ = 0;
  uint64_t queue_wanted_through_ = 0;
  // Wishes up to this number arrived so soon after a read of the queue that they need none of their own.
  uint64_t queue_trusted_through_ = 0;
  std::optional<Stall> stall_;
  Time holders_stop_by_ = Time::min();
  Time next_inquiry_ = Time::min();  // of presumed holders
  bool needs_record_ = false;        // a reading compares its revision with a token
  // A process that is far from the global control plane loses each race against nearer ones.
  int lock_races_lost_ = 0;       // in a row
  Time entering_since_ = kNever;  // it has tried to enter the queue since then
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_LOCK_AGENT_H_
