// The membership of one process in a cluster: joins the view, renews the lease, fences itself when
// the lease cannot be renewed, and evicts members that are gone (docs/internals/cluster.md).
//
//   Membership membership(options, records, leases, executor, clock, random, logger, &port,
//                         &observer);
//   membership.Join(30s, [](Status joined) { Report(joined); });  // OK: active, with a valid lease
//   // observer: OnServingUntil(t) after each renewal, OnView(view, continuous) with each view
//   membership.Leave([](Status left) { Report(left); });  // state "leaving"; when drained: Close()
//
// The protocol:
//   - The view is one record, changed only by compare-and-set. Views that are read, watched or
//     pushed are hints: members learn from them, but decide nothing by them.
//   - The lease is a record of this process, renewed by compare-and-set. It runs from the moment
//     the successful renewal was *sent*. If none succeeds for `fence_at` and it has no peer
//     lease, the process is fenced. A later renewal ends that, in the same incarnation.
//   - A lease record that the store has lost or reset does not mean eviction. The process replaces
//     it under a new id, which it first writes into the view. Only the lease whose id the view
//     names counts, for its holder and for evictors.
//   - An eviction takes two compare-and-sets. The first marks the victim's lease record evicted, at
//     the observed revision. The second changes the view, if it still names that lease. Any renewal
//     in between makes the eviction fail.
//   - The evidence is silence or proof of exit. Silence: the lease record has not changed for the
//     lease's full length, counting only time in which the observer's own renewals succeed. Proof:
//     the word of the process itself, of its kernel (ProcessIsGone) or of an operator (Down).
//   - Members that renew their leases but cannot reach each other are separated: as few leases as
//     possible are revoked. A process joins only after each live member has dialled it back.
//   - Each member reads the leases of the next few live members after it, and of those whose
//     sessions with it have ended or that it suspects. Each lease is judged by the length that its
//     holder wrote into the view.
//   - A process that cannot renew continues to serve while a majority of its view acknowledges it,
//     for `outage_max` at most. So a silent member is removed from the view only after half of the
//     members have promised not to acknowledge it (docs/internals/cluster.md).
//
// No I/O of its own. Every method and callback runs on one executor, to which callbacks of the
// control planes are posted. Destroying the object stops it; nothing is called afterwards.

#ifndef QUERN_CLUSTER_MEMBERSHIP_H_
#define QUERN_CLUSTER_MEMBERSHIP_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/former_store.h"
#include "quern/cluster/lease_times.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/store_incarnation.h"
#include "quern/cluster/view.h"
#include "quern/remoting/network.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"

namespace quern::cluster {

// The functions that a Membership needs from its node. Executor only; must outlive the Membership.
class MembershipPort {
 public:
  virtual ~MembershipPort() = default;

  // Sends a one-way message on the system lane. It may be lost.
  virtual void SendToMember(const remoting::PeerAddress& to, remoting::SystemBody body) = 0;

  // As Network::Probe.
  virtual void ProbeMember(const remoting::PeerAddress& member, Duration timeout,
                           std::function<void(remoting::ProbeResult)> done) = 0;

  // Returns true only if the member ran on this kernel, and the kernel knows that it has ended. False
  // when in doubt.
  virtual bool ProcessIsGone(const Member& member) = 0;

  // As Network::KeepSession() if `keep` is true, else as Network::RelaxSession().
  virtual void SetSession(const remoting::PeerAddress& /*member*/, bool /*keep*/) {}
};

// The troubles that a member sees in its cluster. A member that is isolated, or has an eviction that
// waits, cannot serve most calls.
struct MembershipHealth {
  // A member whose lease has run out, but which may serve on a peer lease. Its grains wait.
  struct WaitingEviction {
    std::string node;
    Duration at_most{};  // until it is removed in any case
  };

  std::vector<WaitingEviction> waiting_evictions{};
  std::vector<std::string> unreachable{};  // members that this one has failed to dial for a while
  bool is_isolated = false;                // those are all other members, and one of them lives
};

// Notified of changes by a Membership. Executor only; must outlive the Membership.
class MembershipObserver {
 public:
  virtual ~MembershipObserver() = default;

  // Called with each new view, in rising order of versions. `continuous` is true if the view
  // directly follows the one reported before; it is false for the first view and whenever a version
  // was skipped.
  virtual void OnView(const ViewPtr& view, bool continuous) = 0;

  // Called after each successful renewal, also of the peer lease: this process may serve until
  // `until`, which never moves back. The exception is Time::min(): fence at once (evicted or closed).
  virtual void OnServingUntil(Time until) = 0;

  // Called when this process begins to serve on a peer lease, with the latest possible end of that,
  // and with Time::min() when it no longer does. It is only a report, and permits nothing.
  virtual void OnPeerLease(Time /*latest_end*/) {}

  // Called after each renewal of a member's lease in the control plane.
  virtual void OnHealth(const MembershipHealth& /*health*/) {}

  // Called when this incarnation has been removed from the view or has lost its lease. That is
  // final; OnServingUntil(min) was called before. To continue, join with a new Membership
  // and a new process id.
  virtual void OnEvicted(const Status& why) = 0;

  // Called when the control plane shows a view that does not descend from ours: it has lost writes
  // or was rebuilt. Claim nothing new from now on; what already runs continues under its lease.
  // With MembershipOptions::ends_with_store, OnEvicted() follows at once.
  virtual void OnFrozen(const Status& why) = 0;
};

struct MembershipOptions {
  std::string cluster_id;
  StoreIdentity store;  // from OpenStoreIncarnation on `records`
  Member self;          // Join() fills in state, incarnation and the lease times
  LeaseTimes lease;
  uint32_t partition_count = kPartitionCount;         // only if this process creates the view
  Duration record_timeout = std::chrono::seconds(2);  // limit of one operation on the view record
  bool proof_of_exit = true;  // false: only an operator's word shortens a lease
  // False if this process may only dial loopback addresses and Unix sockets.
  bool beyond_loopback = true;
  // If true, the incarnation ends as soon as the store is known to have lost writes, so that a
  // StoreRecovery can follow. Otherwise the member only freezes.
  bool ends_with_store = false;
  // With ends_with_store: asked twice per renewal whether a provider has found such a loss.
  std::function<bool()> store_lost_writes = nullptr;
  // The operator's word that no member has a peer lease which is silent from before this process's
  // start. Such members are evicted after their lease length, without promises.
  bool silent_members_are_gone = false;
  // With proof_of_exit: a member with `exit_provable` also loses its lease when its sessions are reset
  // and its address refuses connections. A firewall can fake both. Peer leases are still waited for.
  bool trust_connection_resets = false;
  // As silent_members_are_gone, but only for the processes with these ids, which the log names.
  std::vector<std::string> gone_members{};
};

class Membership {
 public:
  using Done = std::function<void(Status)>;

  // All references must outlive the object. `leases` should be a connection of its own.
  Membership(MembershipOptions options, ControlPlane& records, ControlPlane& leases,
             Executor& executor, Clock& clock, Random& random, Logger& logger, MembershipPort* port,
             MembershipObserver* observer);
  ~Membership();
  Membership(const Membership&) = delete;
  Membership& operator=(const Membership&) = delete;

  // Joins the cluster: takes the lease, enters the view as joining, and becomes active after the
  // first renewal in its incarnation. Retries until `timeout`. A timeout of at least the lease is extended
  // while the eviction of a member of the same name waits for an outage_max up to the default.
  //   ALREADY_EXISTS       A live member has this node id.
  //   DEADLINE_EXCEEDED    `timeout` has passed.
  //   ABORTED              This process was admitted, but evicted before it became active.
  //   RESOURCE_EXHAUSTED   The view has kMembersMax members.
  //   FAILED_PRECONDITION  The view belongs to another incarnation of the control plane, a live
  //                        member cannot be reached or cannot reach this one or speaks none of its
  //                        protocol levels, or this member has joined already.
  //   INVALID_ARGUMENT     The lease times, or what the view would say about this process, are
  //                        invalid.
  void Join(Duration timeout, Done done);

  // Sets this member's state to leaving: others place nothing new here and take over its
  // partitions. The lease continues. OK for an evicted process, which has nothing to leave.
  //   UNAVAILABLE  The control plane did not answer. The call may be repeated.
  void Leave(Done done);

  // Gives this member the state leaving although it stays, or makes it active again. Not after
  // Leave().
  //   UNAVAILABLE          The control plane did not answer. The call may be repeated.
  //   FAILED_PRECONDITION  This process is no member.
  void SetDrained(bool drained, Done done);

  // Leaves the view, then closes the lease. Fences at once (OnServingUntil(min)). OK for an evicted
  // process.
  //   UNAVAILABLE  The control plane did not answer. Others evict this process once its lease has
  //                run out.
  void Close(Done done);

  // Begins to evict a member. If `exited`, the caller knows that its process has ended, and it is removed
  // at once. Otherwise its lease is revoked, and it is removed when it has stopped or its leases have run
  // out. OK does not wait for the removal; the view shows it.
  //   NOT_FOUND            The view has no member of that name.
  //   FAILED_PRECONDITION  This process is no member; or `exited`, but that one answers or renews its lease.
  //   UNAVAILABLE          The control plane did not answer. The call may be repeated.
  void Down(std::string_view node_id, bool exited, Done done);

  // Returns the latest known view; nullptr before the first.
  ViewPtr view() const;

  // Returns this process as a member. Its incarnation is only meaningful once joined.
  const Member& self() const;

  Time serving_until() const;
  bool frozen() const;

  // Returns what a StoreRecovery needs after the end of this incarnation.
  FormerStore former_store() const;

  // Reacts to a view version mentioned in a frame or message: fetches the view until at least that
  // version is here.
  void OnHigherVersion(uint64_t version);

  // Returns true for the message types that OnMessage() handles.
  static bool Handles(std::string_view type);

  // Handles a one-way system message from a peer. Malformed ones are dropped and logged.
  void OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body);

  // Reports that the liveness session with a peer was established, or has ended.
  void OnSessionUp(const remoting::NodeIdentity& peer);
  void OnSessionDown(const remoting::SessionEnd& end);

  // Reports that the failure detector suspects a member, or no longer does. A suspicion starts the
  // search for evidence, and is no evidence itself.
  void OnSuspicion(const remoting::ProcessId& process, bool suspected);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_MEMBERSHIP_H_
