// Decides when a member whose lease has been taken without proof of exit may be removed from the view. Such a
// member may still serve on a peer lease. One of these rules that out:
//
//   - The view gives it no peer lease, or it is still joining.
//   - Its process is known to have ended, or the operator has declared that.
//   - Enough members have promised not to acknowledge it (PromiseCollector).
//   - Its lease was taken longer ago than PeerLeaseLengthOf() (view/voters.h). The time that has passed is noted in
//     the lease record, so that an evictor which restarts does not begin again.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_REMOVAL_RULE_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_REMOVAL_RULE_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "membership/context.h"
#include "membership/exit_witness.h"
#include "membership/lease_observer.h"
#include "membership/promise_collector.h"

namespace quern::cluster::internal {

class RemovalRule {
 public:
  RemovalRule(MembershipContext& context, LeaseObserver& leases, const ExitWitness& witness,
              PeerVoter& own_voter)
      : context_(context), leases_(leases), witness_(witness), promises_(context, own_voter) {}

  void OnView(const ViewPtr& view);
  void OnPromise(const remoting::NodeIdentity& from, const v1::PromiseReply& reply) {
    promises_.OnReply(from, reply);
  }

  // Returns true if `victim`, an entry of the present view, may be removed from that view.
  bool Allows(const Member& victim) const;

  // Takes the steps that are due so that it may. Call it repeatedly while the lease is taken.
  void Pursue(const Member& victim);

  // Returns the removals that have been pursued for a quarter of a lease or longer.
  std::vector<MembershipHealth::WaitingEviction> Waiting() const;

  // Returns the way out of such a wait. It names the members that this process has never seen alive.
  std::string Advice() const;

 private:
  struct Wait {
    uint64_t lease_id = 0;
    Time taken_before;  // the lease was taken no later than this
    Time note_at;
    bool warned = false;
  };

  bool WasNeverSeenAlive(const Member& member) const;
  bool HasExited(const Member& victim) const;
  void Note(const Member& victim, Wait& wait);

  MembershipContext& context_;
  LeaseObserver& leases_;
  const ExitWitness& witness_;
  PromiseCollector promises_;
  std::map<remoting::ProcessId, Wait> waits_;
  uint64_t first_version_ = 0;  // of the first view that this process has seen
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_REMOVAL_RULE_H_
