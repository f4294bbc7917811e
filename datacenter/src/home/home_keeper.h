// The role of the coordinator and its deputy in the home protocol (docs/internals/datacenters.md). A keeper
// renews the datacenter's lease, passes it on to the members that ask, hands homes over, and takes those
// of lost datacenters. It does not renew while its datacenter cannot serve. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_HOME_KEEPER_H_
#define QUERN_DATACENTER_SRC_HOME_HOME_KEEPER_H_

#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "home/attendance.h"
#include "home/global_recovery.h"
#include "home/hand_overs.h"
#include "home/home_context.h"
#include "home/lease_records.h"
#include "home/own_lease.h"

namespace quern::datacenter {

class HomeKeeper {
 public:
  // Starts to watch the global control plane, and to answer members.
  HomeKeeper(HomeContext& context, const Evacuation& evacuation);

  // Follows a new view, which is already in the context.
  void OnView();

  // Looks for homes that should move, after the present closure.
  void CheckSoon();

  // Ends the lease, so that successors need not wait for it. For the last member, after its grains have
  // ended. `done` is called also if that fails.
  void Close(const std::function<void()>& done);

 private:
  Succession Policy() const;
  void OnRequest(const remoting::ProcessId& member, const v1::HomeLeaseRequest& request,
                 const MessageTable::Reply& reply);
  std::string_view WhyUnfit() const;
  bool MayRenew();
  void Tick();
  void Check();
  std::vector<HomeInfo> TenuresToWrite();
  void TakeOver(const SeenLease& lost, const std::vector<HomeInfo>& homes);
  void NotifyMembers();
  void HintMembers();
  void CheckSuccessors();

  HomeContext& context_;
  LeaseRecords records_;
  GlobalRecovery recovery_;
  Attendance attendance_{context_};
  HandOvers hand_overs_;
  OwnLease lease_;
  std::set<std::string> taking_over_;  // datacenters for whose records a write is under way
  std::set<std::string> orphaned_;     // lost datacenters without an heir, which were logged
  Time notified_steady_since_ = kNever;
  uint64_t notified_digest_ = 0;
  bool checks_soon_ = false;
  bool was_loaded_ = false;
  bool unfit_ = false;  // at the last attempt to renew
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_HOME_KEEPER_H_
