// Observes the leases of other members. Members form a ring in the order of their process ids. Each
// one reads the leases of the next kLeaseObservers live members once per lease length. It also
// reads those of members whose session with it has ended; the more live members are in between, the
// later. So every lease keeps its observers, whichever members fail at the same time, and the
// number of requests at rest grows linearly with the number of members.
//
// A read may be stale. Silence is therefore only a reason to attempt an eviction, at the revision
// that was observed.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_LEASE_OBSERVER_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_LEASE_OBSERVER_H_

#include <functional>
#include <map>
#include <optional>

#include "membership/context.h"
#include "membership/renewal_history.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

// The known state of a member's lease. Durations are those of RenewalHistory::total().
struct SeenLease {
  v1::Lease record;           // as last read; empty if there is none
  uint64_t revision = 0;      // 0: there is none, or it has not been read
  int moves = 0;              // renewals that were seen
  uint64_t view_version = 0;  // the highest that any of its lease records has named

  uint64_t lease_id = 0;               // as named by the view
  Duration length{};                   // silence after which the lease has run out
  Duration known_at{};                 // silence is counted from then on
  std::optional<Time> read_at;         // when this state was first read
  Duration silent_when_read{};         // the silence at the last read
  std::optional<Duration> doubted_at;  // since when one of the next two holds
  bool session_ended = false;
  bool suspected = false;
  bool can_observe = false;  // it has joined
  bool reading = false;
  int rank = 0;  // number of live members between us and it
};

class LeaseObserver {
 public:
  // Called when a member's lease was found evicted or closed.
  using Ended = std::function<void(const remoting::ProcessId& process)>;

  LeaseObserver(MembershipContext& context, Ended ended)
      : context_(context), ended_(std::move(ended)) {}

  // Updates the set of observed leases to the members of `view`.
  void Track(const View& view);

  // Records that the session with a member exists or has ended, and whether gossip suspects it.
  void OnSession(const remoting::ProcessId& process, bool stands);
  void OnSuspicion(const remoting::ProcessId& process, bool suspected);

  // Records that a renewal of our own, sent at `sent`, has just succeeded.
  void OnOwnRenewal(Time sent, uint64_t revision);

  // Reads the leases that are due.
  void ReadDue();

  // Reads one lease now. The status is OK if the result is known, even if there is no record.
  void Read(const remoting::ProcessId& process, std::function<void(const Status&)> done);

  // Returns true if the operator has declared that the process has exited, should it be silent.
  bool IsDeclaredGone(const remoting::ProcessId& process) const;

  // Returns true if the lease was taken by an evictor or closed by its holder.
  bool HasEnded(const Member& member) const;

  // Returns true if it has ended in a way that also rules out a peer lease.
  bool HasStopped(const Member& member) const;

  // Returns true if the lease has not changed for its full length, during which this process could
  // renew its own.
  bool IsSilent(const Member& member) const;

  // Returns what is known about the lease, or nullptr for a process that is not a member.
  const SeenLease* Find(const remoting::ProcessId& process) const;

  // Returns SeenLease::view_version for the members of which one is known.
  std::map<remoting::ProcessId, uint64_t> ViewVersions() const;

 private:
  void SetDoubt(const remoting::ProcessId& process, bool SeenLease::* cause, bool holds);
  using Seen = std::map<remoting::ProcessId, SeenLease>;  // in the order of the ring

  // Reads the leases that are due, each after a random pause of at most `pause_max`.
  void Visit(Duration pause_max, bool only_unread);
  bool IsDue(const remoting::ProcessId& process, const SeenLease& seen) const;
  static bool IsLate(const SeenLease& seen);
  Duration Silence(const SeenLease& seen) const;
  void Took(const remoting::ProcessId& process, SeenLease& seen, const StatusOr<Record>& read);

  MembershipContext& context_;
  const Ended ended_;
  Seen seen_;
  RenewalHistory history_;
  Time last_sent_ = Time::min();
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_LEASE_OBSERVER_H_
