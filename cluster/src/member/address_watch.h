// An AddressWatch checks the address that a node advertises: once that something listens there, and
// then again and again that it is still the right one.
//
// A node that has lost its address, as after a new lease of DHCP, still renews its lease. So no other
// member would evict it, although none can reach its grains. It therefore ends its membership like
// an evicted node, and can join again with a new address. A node that has joined while its proper
// address was missing does the same when that is back.
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_ADDRESS_WATCH_H_
#define QUERN_CLUSTER_SRC_NODE_ADDRESS_WATCH_H_

#include <set>
#include <string>

#include "member/node_context.h"
#include "quern/cluster/membership.h"
#include "quern/remoting/internal/address_loss.h"
#include "quern/runtime/system.h"
#include "quern/support/alarm.h"

namespace quern::cluster {

class AddressWatch {
 public:
  // `system` remembers the addresses of earlier memberships, and `observer` gets OnEvicted(). All
  // references must outlive this object.
  AddressWatch(const NodeContext& context, System& system, Membership& membership,
               MembershipObserver& observer);

 private:
  void Probe() const;
  void LookForBetterAddress();
  // Ends the membership. Returns false if the node has no use for a new address at present.
  bool End(const Status& why);

  const NodeContext& context_;
  Membership& membership_;
  MembershipObserver& observer_;
  const std::string advertised_;
  const bool is_chosen_;  // for 0.0.0.0 or [::], so the next membership may get another
  std::set<std::string> former_hosts_;
  remoting::AddressLoss loss_;
  support::Alarm next_look_{*context_.io, [this] { LookForBetterAddress(); }};
  bool has_ended_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ADDRESS_WATCH_H_
