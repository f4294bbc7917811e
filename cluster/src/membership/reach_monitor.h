// Finds the members that this one cannot dial. It probes a member with each renewal while their session is
// down, gossip suspects it or the last probe has failed, so a healthy cluster sends nothing. The lease of an
// unreachable member shows whether it lives: a dead one is left to the Evictor.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_REACH_MONITOR_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_REACH_MONITOR_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "membership/context.h"
#include "membership/lease_observer.h"

namespace quern::cluster::internal {

class ReachMonitor {
 public:
  ReachMonitor(MembershipContext& context, LeaseObserver& leases)
      : context_(context), leases_(leases) {}

  void OnView(const View& view);
  void OnSession(const remoting::ProcessId& process, bool stands);
  void OnSuspicion(const remoting::ProcessId& process, bool suspected);

  // Sends the probes and reads that are due. This member's lease has just been renewed, at `revision`.
  void OnOwnRenewal(uint64_t revision);

  // Returns the members that no probe has reached for a fifth of a lease.
  std::vector<remoting::ProcessId> Unreachable() const;

  // Returns true if a member has been unreachable for that time, and has renewed its lease meanwhile.
  bool MissesALiveMember(Duration time) const;

  // Returns true if this member reaches no other, although one lives.
  bool IsIsolated() const;

 private:
  struct Peer {
    bool untried = false;  // there has been neither a session nor a successful probe
    bool session_ended = false;
    bool suspected = false;
    bool probing = false;
    std::optional<Time> failing_since{};
    uint64_t own_revision = 0;  // at the first failure; a lease above it was written later
  };

  void Probe(const Member& member, Peer& peer);
  void ReadLeases();
  bool HasFailedFor(const Peer& peer, Duration time) const;
  bool Lives(const remoting::ProcessId& process, const Peer& peer) const;

  MembershipContext& context_;
  LeaseObserver& leases_;
  std::map<remoting::ProcessId, Peer> peers_;  // other members, unless they join or depart
  std::set<remoting::ProcessId> sessions_;     // that are up, also with processes outside the view
  uint64_t own_revision_ = 0;
  size_t reads_ = 0;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_REACH_MONITOR_H_
