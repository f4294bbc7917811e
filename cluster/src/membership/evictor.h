// Finds out which members are gone, and evicts them. The evidence is a lease that has ended or has
// not changed for its full length (LeaseTimes::length), the proved exit of the member's process, or, for
// members that trust them, connection resets.
//
// An eviction takes two compare-and-sets. The first marks the victim's lease record evicted, at the
// observed revision. Any renewal in between makes it fail and ends the eviction. The second removes
// the member from the view, but only while the view names the lease that was taken: a member that
// has replaced its lease stays. An evictor that finds the first step done by another member
// continues with the second. Unless its exit is proved, a member may have a peer lease, so the second
// step waits for the RemovalRule.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_EVICTOR_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_EVICTOR_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "membership/context.h"
#include "membership/exit_witness.h"
#include "membership/lease_observer.h"
#include "membership/removal_rule.h"
#include "membership/reset_witness.h"
#include "membership/view_writer.h"

namespace quern::cluster::internal {

class Evictor {
 public:
  Evictor(MembershipContext& context, ViewWriter& views, PeerVoter& voter);

  // Follows a new view.
  void OnView(const ViewPtr& view);

  // Report the beginning and the end of the session with a peer, what another member has observed,
  // and a successful renewal of this process's own lease.
  void OnSessionUp(const remoting::ProcessId& peer);
  void OnSessionDown(const remoting::SessionEnd& end);
  void OnWitness(const remoting::NodeIdentity& from, const v1::ExitWitnessed& message);
  void OnOwnRenewal(Time sent, uint64_t revision) { leases_.OnOwnRenewal(sent, revision); }

  void OnPromise(const remoting::NodeIdentity& from, const v1::PromiseReply& reply);

  // As Membership::OnSuspicion().
  void OnSuspicion(const remoting::ProcessId& process, bool suspected);

  // Evicts the member if its lease has ended or run out.
  void EvictIfSilent(const Member& member);

  // Evicts the member if its exit is proved.
  void EvictIfGone(const Member& member);
  bool IsGone(const Member& member) const { return witness_.ProofFor(member).has_value(); }

  // Evicts a member whose exit an operator has declared.
  void DeclareExit(const remoting::ProcessId& process, std::string evidence) {
    witness_.Declare(process, std::move(evidence));
  }

  std::vector<MembershipHealth::WaitingEviction> Waiting() const { return rule_.Waiting(); }
  std::string AdviceOnWaiting() const { return rule_.Advice(); }

  // Returns `view` without the peer leases of the members whose exit is proved.
  ViewPtr WithoutPeerLeasesOfExited(const ViewPtr& view) const;

  // Ends the evictions in progress.
  void Stop() { running_.clear(); }

  LeaseObserver& leases() { return leases_; }
  const LeaseObserver& leases() const { return leases_; }

 private:
  // The ground of an eviction, the weakest first.
  enum class Ground : uint8_t { kSilence, kResets, kExit };

  // An eviction in progress.
  struct Case {
    Member victim;
    std::string evidence;
    Ground ground = Ground::kSilence;
    bool taken = false;     // the lease has ended; only the view is left to change
    bool removing = false;  // that change is in progress
    bool announced = false;
    Executor::TimerId timer = 0;
  };

  void Evict(const Case& eviction);
  void Begin(const remoting::ProcessId& victim);
  void Read(const remoting::ProcessId& victim, bool then_take);
  void Take(const remoting::ProcessId& victim, const SeenLease& seen);
  void OnTaken(const remoting::ProcessId& victim, const CasResult& result);
  void OnFailed(const Case& ended);
  void Remove(const remoting::ProcessId& victim);
  bool MayRemove(const Case& eviction) const;
  bool Takes(const v1::Member& member) const;
  void Again(const remoting::ProcessId& victim);
  void Drop(const remoting::ProcessId& victim) { running_.erase(victim); }
  bool StillMember(const Case& eviction) const;
  Duration Patience(const remoting::ProcessId& victim) const;
  void OnLeaseEnded(const remoting::ProcessId& process);

  MembershipContext& context_;
  ViewWriter& views_;
  LeaseObserver leases_;
  ExitWitness witness_;
  ResetWitness resets_;
  RemovalRule rule_;
  std::map<remoting::ProcessId, Case> running_;
  std::map<remoting::ProcessId, int> proved_evictions_;  // attempts after a proved exit
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_EVICTOR_H_
