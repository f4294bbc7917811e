// The LockTable has the locks, semaphores and elections of one node, and ties them to its lease and its
// view. It does no I/O while the program uses none of them. A node of a datacenter has a second one for the
// global control plane (node_locks.h). Executor only.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_LOCK_TABLE_H_
#define QUERN_CLUSTER_SRC_COORDINATION_LOCK_TABLE_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "coordination/lock_agent.h"
#include "coordination/lock_eraser.h"
#include "coordination/lock_service.h"

namespace quern::cluster {

class LockTable {
 public:
  // `on_call` is called before each call for a lock is served.
  LockTable(LockService& service, LockNode node, LockPeers& peers,
            std::function<void()> on_call = nullptr);
  ~LockTable();

  // As those of MembershipObserver.
  void OnView(const ViewPtr& view);
  void OnServingUntil(Time until);
  void OnEvicted(const Status& why);
  void OnFrozen();

  // Refuses further calls, and tells all holders to stop. Returns true once they have released their
  // locks, or have had their time for it. The node then leaves the view.
  bool GiveUp();

  // For global locks. A new `number` ends all grants, and makes the waiting calls begin again. Calls are
  // put off while the session is `opening`.
  void OnSession(uint64_t number, bool opening);

  // Plans again, because LockPeers has news.
  void Reconsider();

  LockEraser& eraser() { return eraser_; }
  bool Has(const std::string& key) const { return NameOf(key).has_value(); }
  bool in_use() const { return !agents_.empty(); }

  void OnOffer(const v1::LockOffer& offer);
  Status Confirm(const v1::GrantCheck& check);

 private:
  class Port;

  template <typename Call>
  void Add(const LockName& name, std::shared_ptr<Call> call);
  void Withdraw(const LockRequest& request);
  void Check(const LockName& name, const LockState& state, Duration timeout,
             const std::function<void(const Status&)>& done);

  std::string KeyOf(const LockName& name) const { return keys_.Key(name.type(), name.text); }
  Status Impediment() const;
  Status Leaving() const;
  void Attach();
  void End(const Dismissal& dismissal);
  void Lapse();
  void Hurry(uint64_t through);
  void Evacuate(LockAgent& agent, uint64_t through) const;
  void RefreshAll();
  std::optional<LockName> NameOf(const std::string& key) const;
  void KeepTicking(const std::string& key);
  void Tick();

  LockService& service_;
  const std::function<void()> on_call_;
  LockContext context_;
  ViewPtr view_;
  const KeySpace keys_;
  LockEraser eraser_{context_, keys_};
  const std::shared_ptr<LeaseEnd> lease_;
  const std::shared_ptr<Port> port_;
  const bool began_with_lost_writes_ = context_.node.plane.store_recreated();

  std::map<std::string, LockAgent> agents_;  // by the key of the lock record
  std::set<std::string> ticking_;            // the agents that do more than hold
  Executor::TimerId tick_ = 0;
  Executor::TimerId lapse_ = 0;
  Executor::TimerId hurry_ = 0;
  bool frozen_ = false;
  bool departs_ = false;
  std::optional<Time> gave_up_at_;
  std::optional<Dismissal> end_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_LOCK_TABLE_H_
