// Holds this process's peer lease. It sends nothing while renewals succeed. When half of the lease has
// passed without one, it asks all members for acknowledgements, in rounds. A round counts from the moment
// it began, and is won by a majority in which no member has promised against another.
//
// Rounds in healthy times would cost messages in the square of the members, and delay each
// eviction. Unanimity would let one crash during an outage stop all grains.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_PEER_LEASE_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_PEER_LEASE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <utility>

#include "membership/context.h"
#include "membership/peer_lease_switch.h"
#include "membership/peer_voter.h"
#include "membership/view_tracker.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

class PeerLease {
 public:
  // Called when a round is won: this process may serve until then.
  using Won = std::function<void(Time until)>;

  PeerLease(MembershipContext& context, PeerLeaseSwitch& peer_switch, const PeerVoter& voter,
            ViewTracker& tracker, Won won)
      : context_(context),
        switch_(peer_switch),
        voter_(voter),
        tracker_(tracker),
        won_(std::move(won)) {}

  // Records a successful renewal in the control plane, which was sent at `sent`.
  void OnRenewed(Time sent);

  void OnReply(const remoting::NodeIdentity& from, const v1::PeerLeaseReply& reply);

 private:
  struct Round {
    uint64_t number = 0;
    Time began;
    uint64_t members_digest = 0;
    std::set<remoting::ProcessId> acknowledged{};
    std::set<remoting::ProcessId> barred{};  // by any of those
  };

  void AskAt(Time when);
  void Ask();
  void Count();
  Duration grant() const;

  MembershipContext& context_;
  PeerLeaseSwitch& switch_;
  const PeerVoter& voter_;
  ViewTracker& tracker_;
  const Won won_;
  std::optional<Round> round_;  // that is not won yet
  uint64_t rounds_ = 0;
  Executor::TimerId timer_ = 0;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_PEER_LEASE_H_
