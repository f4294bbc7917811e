// Answers the members that cannot renew their leases, and the evictors of such members. It acknowledges a
// member only if both have the same members in their views, and if this process cannot renew either: a
// member that has lost the control plane alone is better replaced. It never acknowledges a member against
// which it has promised.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_PEER_VOTER_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_PEER_VOTER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "membership/context.h"
#include "membership/peer_lease_switch.h"
#include "membership/view_tracker.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

class PeerVoter {
 public:
  PeerVoter(MembershipContext& context, PeerLeaseSwitch& peer_switch, ViewTracker& tracker)
      : context_(context), switch_(peer_switch), tracker_(tracker) {}

  // Forgets what the view has made pointless.
  void OnView(const View& view);

  void OnRequest(const remoting::NodeIdentity& from, const v1::PeerLeaseRequest& request);

  // Promises never to acknowledge the holder of that lease again. Returns the time until the last
  // acknowledgement has run out, or nothing if the request is malformed or too many are remembered.
  std::optional<Duration> Promise(const v1::PromiseRequest& request);

  // Returns true if this process has promised against that one.
  bool Bars(const remoting::ProcessId& process) const { return promises_.contains(process); }
  std::vector<remoting::ProcessId> barred() const;

 private:
  struct Promised {
    uint64_t view_version = 0;
    uint64_t lease_id = 0;
  };

  // Returns true if the member has left or has replaced that lease, so that no evictor can use the
  // promise any more.
  bool IsVoid(const remoting::ProcessId& process, const Promised& promised) const;

  MembershipContext& context_;
  PeerLeaseSwitch& switch_;
  ViewTracker& tracker_;
  std::map<remoting::ProcessId, Promised> promises_;
  std::map<remoting::ProcessId, Time> acknowledged_until_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_PEER_VOTER_H_
