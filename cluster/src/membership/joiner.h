// Takes this process into the view. It enters as joining once it holds a lease, and becomes active
// after the first renewal that carries its new incarnation.
//
// A member that has this process's node id blocks the way. It is alive, which ends the join, or
// left over from a predecessor, and is then evicted first.
//
// A node that listens on loopback or on a Unix socket can only be reached on its machine, or in its
// container. With members elsewhere it would form one view in which neither side can reach all
// grains of the other. A joiner therefore checks before it enters. Addresses show which members are
// doubtful. Such a member is unreachable if a probe does not settle the doubt although its lease is
// being renewed. The lease of a member that is left over from before a reboot is not renewed. Members
// also have to dial the joiner back (DialBack).

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_JOINER_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_JOINER_H_

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "membership/context.h"
#include "membership/dial_back.h"
#include "membership/evictor.h"
#include "membership/view_writer.h"

namespace quern::cluster::internal {

class Joiner {
 public:
  using Done = std::function<void(Status)>;

  // `entered` is called when the view has this process as joining.
  Joiner(MembershipContext& context, ViewWriter& views, Evictor& evictor,
         std::function<void()> entered)
      : context_(context), views_(views), evictor_(evictor), entered_(std::move(entered)) {}

  // Begins to join. `done` gets the result, after `timeout` at the latest.
  void Start(Duration timeout, Done done);

  // Takes the next step after a renewal of the lease, which carried `incarnation`.
  void OnRenewed(uint64_t incarnation);

  // Ends the join with this result, if it is in progress.
  void End(const Status& status);
  bool in_progress() const { return done_ != nullptr; }

  DialBack& dial_back() { return dial_back_; }

 private:
  void EndAt(Time deadline);
  void Enter();
  void EnterLater();
  void EnterNow();
  StatusOr<bool> AddSelf(v1::View* record, bool written_before);
  bool WasAdmitted(const v1::View& record) const;
  void OnEntered(const Status& status);
  void OnBlocked();
  void EvictSilentMembers();
  void BecomeActive();
  std::string WhyLate() const;

  // Returns the members that must be checked before this process may enter.
  std::vector<Member> Doubtful(const View& view) const;

  // Returns true if this process may not dial the member, because it has no key.
  bool NeedsKey(const Member& member) const;

  // Returns true if this process and the member may be unable to dial each other.
  bool IsDoubtful(const Member& member) const;

  // Returns true if an answer to a probe shows that both can dial each other.
  bool ProbeSettles(const Member& member) const;
  void Probe(const Member& member, Duration timeout);

  // Takes the next step of checking a member.
  //   OK                   No result yet, or the member is no longer doubtful: call again later.
  //   FAILED_PRECONDITION  The member is alive, and one of the two cannot reach the other.
  Status CheckReach(const Member& member);

  Duration TimeLeft() const { return deadline_ - context_.clock.Now(); }

  struct Reach {
    Time since;
    int moves = 0;  // of its lease when the check began
    int probes = 0;
    std::optional<remoting::ProbeResult> result;  // of the latest probe, once it has ended
    bool timed_out = false;
    bool cleared = false;  // the member can be reached, or is not alive
  };

  MembershipContext& context_;
  ViewWriter& views_;
  Evictor& evictor_;
  const std::function<void()> entered_;
  DialBack dial_back_{context_, evictor_, [this] { EnterNow(); }};
  Done done_;
  Time deadline_;
  Duration extension_{};  // of the deadline, as long as it is unused
  Executor::TimerId timer_ = 0;
  Executor::TimerId enter_timer_ = 0;
  std::optional<Member> blocker_;    // the member that has our node id
  int blocker_moves_ = 0;            // 1 + changes of its lease when we first saw it
  std::vector<Member> doubtful_;     // members that may be unreachable from here
  std::vector<Member> unconfirmed_;  // members that have not dialled back
  std::map<remoting::ProcessId, Reach> reached_;
  std::set<uint64_t> attempted_;  // versions of the view in which it has tried to enter
  bool joins_drained_ = false;    // MembershipOptions::self was `drained`, so it gets no grains
  bool activating_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_JOINER_H_
