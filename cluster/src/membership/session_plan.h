// Chooses the members with which this one keeps a session: its neighbors in the order of process ids,
// so that each crash has witnesses at once (ExitWitness, ReachMonitor), and members that do not gossip. Gossip
// watches all others. A session with one of those that has ended is restored once, because its end
// counts against the member until then.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_SESSION_PLAN_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_SESSION_PLAN_H_

#include <map>
#include <optional>

#include "membership/context.h"

namespace quern::cluster::internal {

class SessionPlan {
 public:
  explicit SessionPlan(MembershipContext& context) : context_(context) {}

  void OnView(const View& view);
  void OnSession(const remoting::ProcessId& process, bool stands);

 private:
  struct Peer {
    remoting::PeerAddress address;
    bool watched = false;  // by a session, for as long as the view stays as it is
    bool lost = false;
    std::optional<bool> kept{};  // as the port was last told
  };

  void Apply(Peer& peer);

  MembershipContext& context_;
  std::map<remoting::ProcessId, Peer> peers_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_SESSION_PLAN_H_
