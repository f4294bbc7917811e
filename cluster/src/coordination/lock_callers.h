// The calls of one node for one lock: those that wait, those that hold it, those whose release is not
// written yet, and those that read it. Each has a number that rises with its arrival. Executor only.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_LOCK_CALLERS_H_
#define QUERN_CLUSTER_SRC_COORDINATION_LOCK_CALLERS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>

#include "coordination/lock_context.h"
#include "coordination/lock_rules.h"

namespace quern::cluster {

class LockCallers {
 public:
  explicit LockCallers(LockContext& context) : context_(context) {}

  // These return the number of the call.
  uint64_t Add(std::shared_ptr<LockRequest> request);
  uint64_t Add(const std::shared_ptr<LockReading>& reading);

  void Withdraw(const LockRequest& request);

  // Compares the calls with a lock record: completes releases, and reports grants that have vanished. If
  // `may_grant`, it also hands out the grants that the record has for waiting calls.
  void Reconcile(const v1::LockRecord& lock, uint64_t revision, bool may_grant);

  // Refuses the waiting calls and the readings up to a number.
  void Refuse(const Dismissal& dismissal, uint64_t through = UINT64_MAX);

  // Refuses the calls up to a number that do not queue, except those in `granted`.
  void RefuseTries(const Status& why, uint64_t through, const std::set<uint64_t>& granted);

  // Forgets the first waiting calls, up to a number, that end before `time`. They wait until then.
  void DropExpiring(Time time, uint64_t through);

  // Gives the state to the readings up to a number.
  void Publish(const LockState& state, uint64_t through);

  // Tells the holders up to a number to stop. `lapse`: the node did not intend that.
  void Lose(const Status& why, bool lapse, uint64_t through = UINT64_MAX);
  void DismissAll(const Dismissal& dismissal);

  // Ends candidacies that are no longer eligible, and forgets readings that their callers have dropped.
  void Review();

  void SetObstacle(Status why) { obstacle_->Set(std::move(why)); }

  const std::map<uint64_t, LockWish>& wishes() const { return wishes_; }
  bool IsInUse(uint64_t number) const { return wishes_.contains(number) || held_.contains(number); }
  bool Holds(uint64_t number) const;
  uint64_t oldest_release() const { return releasing_.empty() ? 0 : *releasing_.begin(); }
  bool has_holders() const { return !held_.empty(); }
  bool has_readings() const { return !readings_.empty(); }
  bool has_followers() const;
  bool empty() const { return requests_.empty() && readings_.empty(); }

  // Returns the highest number of a call that still needs an answer, or 0.
  uint64_t NewestUnanswered(const std::set<uint64_t>& granted) const;

 private:
  void EndWish(uint64_t number);
  void EndHold(uint64_t number);
  void Remove(uint64_t number, const Dismissal& dismissal);

  LockContext& context_;
  const std::shared_ptr<Obstacle> obstacle_ = std::make_shared<Obstacle>();
  std::map<uint64_t, std::shared_ptr<LockRequest>> requests_;
  std::unordered_map<const LockRequest*, uint64_t> numbers_;
  // Each request is in one of these three.
  std::map<uint64_t, LockWish> wishes_;
  std::set<uint64_t> held_;
  std::set<uint64_t> releasing_;
  std::set<uint64_t> tries_;  // the wishes that do not queue
  std::map<uint64_t, std::weak_ptr<LockReading>> readings_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_LOCK_CALLERS_H_
