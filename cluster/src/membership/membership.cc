#include "quern/cluster/membership.h"

#include <optional>
#include <utility>

#include "fault_injection.h"
#include "membership/context.h"
#include "membership/evictor.h"
#include "membership/exit_declaration.h"
#include "membership/joiner.h"
#include "membership/lease_keeper.h"
#include "membership/partition_resolver.h"
#include "membership/peer_lease.h"
#include "membership/reach_monitor.h"
#include "membership/revocation.h"
#include "membership/serving_time.h"
#include "membership/session_plan.h"
#include "membership/view_writer.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/check.h"
#include "view/view_record.h"

namespace quern::cluster {

using internal::Phase;

namespace {

// After this many renewals the view is read directly, in case the watch has missed an event.
constexpr uint64_t kRenewalsPerRefresh = 4;

template <typename Message>
bool Parse(const remoting::SystemBody& body, Message& message) {
  return body.type == Message::descriptor()->full_name() && message.ParseFromString(body.bytes);
}

template <typename... Messages>
bool IsOneOf(std::string_view type) {
  return ((type == Messages::descriptor()->full_name()) || ...);
}

}  // namespace

// Connects the parts and owns the lease. Every end of an incarnation passes through Out().
class Membership::Impl {
 public:
  Impl(MembershipOptions options, ControlPlane& records, ControlPlane& leases, Executor& executor,
       Clock& clock, Random& random, Logger& logger, MembershipPort* port,
       MembershipObserver* observer)
      : context_{std::move(options), records, leases, executor, clock, random, logger, port},
        observer_(observer),
        tracker_(context_, {.changed = [this](bool continuous) { OnView(continuous); },
                            .frozen = [this](const Status& why) { OnFrozen(why); }}),
        views_(context_, tracker_),
        peer_lease_(
            context_, peer_switch_, voter_, tracker_,
            [this](Time until) { serving_.OnAcknowledged(until, peer_switch_.latest_end()); }),
        evictor_(context_, views_, voter_),
        joiner_(context_, views_, evictor_, [this] { OnEntered(); }) {}

  ~Impl() {
    context_.lifetime.End();
    tracker_.StopWatching();
  }

  // ---- Joining and leaving

  void Join(Duration timeout, Done done) {
    if (context_.phase != Phase::kIdle) {
      return done(absl::FailedPreconditionError("join: this member has joined already"));
    }
    if (Status valid = context_.options.lease.Validate(); !valid.ok()) return done(valid);
    context_.phase = Phase::kLeasing;
    context_.options.self.outage_max = context_.options.lease.outage_max;
    joiner_.Start(timeout, [this, done = std::move(done)](const Status& status) {
      OnJoinEnded(status);
      done(status);
    });
    tracker_.Watch();
    AskProviders();
    using Renewal = internal::LeaseKeeper::Renewal;
    lease_ = std::make_unique<internal::LeaseKeeper>(
        context_, internal::LeaseKeeper::Callbacks{
                      [this](const Renewal& renewal, uint64_t at) { OnRenewed(renewal, at); },
                      [this](const Status& why) { OnLeaseLost(why); },
                      [this](uint64_t lease_id) { ReplaceLease(lease_id); }});
    lease_->Start();
  }

  void Leave(Done done) {
    if (context_.phase == Phase::kOut) return done(absl::OkStatus());  // evicted: nothing to leave
    if (context_.phase != Phase::kMember) {
      return done(absl::FailedPreconditionError("leave: not a member of the view"));
    }
    leaves_ = true;
    views_.SetOwnState(v1::MEMBER_STATE_LEAVING, context_.options.lease.length,
                       [this, done = std::move(done)](const Status& status) {
                         done(context_.phase == Phase::kOut ? absl::OkStatus() : status);
                       });
  }

  void SetDrained(bool drained, Done done) {
    if (context_.phase != Phase::kMember || leaves_) {
      return done(
          absl::FailedPreconditionError("drain: this member leaves, or is not in the view"));
    }
    views_.SetOwnState(drained ? v1::MEMBER_STATE_LEAVING : v1::MEMBER_STATE_ACTIVE,
                       context_.options.lease.length, std::move(done), drained);
  }

  void Close(Done done) {
    if (context_.phase == Phase::kOut) return done(absl::OkStatus());
    if (context_.phase != Phase::kMember && context_.phase != Phase::kEntered) {
      return done(absl::FailedPreconditionError("close: not a member of the view"));
    }
    context_.phase = Phase::kClosing;
    serving_.Stop();
    views_.RemoveSelf([this, done = std::move(done)](const Status& status) {
      context_.phase = Phase::kOut;
      if (!status.ok()) SayGoodbye();
      // Once we have left the view, the lease has no meaning, so a failure to close it does not
      // matter.
      lease_->Close([status, done](const Status&) { done(status); });
    });
  }

  void Down(std::string_view node_id, bool exited, Done done) {
    const std::string what = "down " + std::string(node_id) + ": ";
    if (context_.phase != Phase::kMember) {
      return done(
          absl::FailedPreconditionError(what + self().node_id + " is no member at present"));
    }
    const Member* const member = view()->FindNode(node_id);
    if (member == nullptr) return done(absl::NotFoundError(what + "no member has that name"));
    if (exited) return internal::DeclareExit(context_, evictor_, *member, std::move(done));
    internal::RevokeLease(context_, *member, "an operator has taken it down", std::move(done));
  }

  // ---- Messages

  void OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body) {
    QUERN_DCHECK(context_.executor.IsCallerSerialized());
    if (v1::ViewPushed pushed;
        Parse(body, pushed) && internal::CheckViewRecord(pushed.view()).ok()) {
      tracker_.Learn(pushed.view(), false);
      return;
    }
    if (v1::ExitWitnessed witnessed; Parse(body, witnessed)) {
      tracker_.OnHigherVersion(witnessed.view_version());
      return evictor_.OnWitness(from, witnessed);
    }
    if (v1::PeerLeaseRequest request; Parse(body, request)) return voter_.OnRequest(from, request);
    if (v1::PeerLeaseReply reply; Parse(body, reply)) return peer_lease_.OnReply(from, reply);
    if (v1::PromiseRequest request; Parse(body, request)) return Promise(from, request);
    if (v1::PromiseReply reply; Parse(body, reply)) return evictor_.OnPromise(from, reply);
    internal::DialBack& dial_back = joiner_.dial_back();
    if (v1::DialBackRequest request; Parse(body, request)) return dial_back.OnRequest(from);
    if (v1::DialBackReply reply; Parse(body, reply)) return dial_back.OnReply(from, reply);
    context_.logger.Log(LogLevel::kWarn, "malformed message ignored",
                        {{"type", body.type}, {"from", from.node_id}});
  }
  void OnHigherVersion(uint64_t version) { tracker_.OnHigherVersion(version); }
  void OnSessionUp(const remoting::NodeIdentity& peer) {
    sessions_.OnSession(peer.process_id, true);
    reach_.OnSession(peer.process_id, true);
    evictor_.OnSessionUp(peer.process_id);
  }
  void OnSessionDown(const remoting::SessionEnd& end) {
    QUERN_DCHECK(context_.executor.IsCallerSerialized());
    sessions_.OnSession(end.peer.process_id, false);
    reach_.OnSession(end.peer.process_id, false);
    evictor_.OnSessionDown(end);
  }
  void OnSuspicion(const remoting::ProcessId& process, bool suspected) {
    QUERN_DCHECK(context_.executor.IsCallerSerialized());
    reach_.OnSuspicion(process, suspected);
    evictor_.OnSuspicion(process, suspected);
  }

  const ViewPtr& view() const { return context_.view; }
  const Member& self() const { return context_.options.self; }
  Time serving_until() const { return serving_.until(); }
  bool frozen() const { return tracker_.frozen(); }
  FormerStore former_store() const {
    return {context_.options.store,
            evictor_.WithoutPeerLeasesOfExited(context_.view),
            context_.options.lease.length,
            frozen(),
            context_.self(),
            evictor_.leases().ViewVersions()};
  }

 private:
  // The store may have lost its identity between its opening and this process's entry into the view.
  // Nothing would show that later, and the other nodes would form a second cluster beside this one.
  void OnEntered() {
    if (!context_.options.ends_with_store) return lease_->SetIncarnation(self().incarnation);
    context_.records.Get(
        Table::kControl, StoreIncarnationKey(context_.options.cluster_id),
        context_.options.record_timeout, context_.Posted([this](const StatusOr<Record>& read) {
          if (context_.phase != Phase::kEntered) return;
          if (!read.ok() && !absl::IsNotFound(read.status())) {
            context_.After(context_.options.lease.renew_every / 8, [this] { OnEntered(); });
            return;
          }
          v1::StoreIncarnation stored;
          if (read.ok() && stored.ParseFromString(read->value) &&
              stored.id() == context_.options.store.id) {
            return lease_->SetIncarnation(self().incarnation);
          }
          Out(absl::AbortedError("the store has changed its identity while " + self().node_id +
                                 " joined"));
        }));
  }

  void OnJoinEnded(const Status& status) {
    if (!status.ok()) {
      context_.phase = Phase::kOut;
      // If a late write still adds us to the view, the closed lease makes other members remove us.
      if (lease_ != nullptr) lease_->Close([](const Status&) {});
      return views_.Reset(status);
    }
    context_.phase = Phase::kMember;
    if (self().state == MemberState::kJoining) context_.options.self.state = MemberState::kActive;
    context_.logger.Log(LogLevel::kInfo, "joined",
                        {{"incarnation", self().incarnation}, {"view", view()->version}});
    // Evict members whose process ended before this member joined. It never had a session with them
    // whose end it could notice. Often one of them is its own predecessor.
    for (const Member& member : view()->members) {
      if (member.process_id != context_.self()) evictor_.EvictIfGone(member);
    }
  }

  void SayGoodbye() {
    v1::ExitWitnessed goodbye;
    goodbye.set_process_id(ToBytes(context_.self()));
    for (const Member& member : view()->members) {
      if (member.process_id != context_.self())
        context_.port->SendToMember(member.peer(), Pack(goodbye));
    }
  }

  void AskProviders() {
    const MembershipOptions& options = context_.options;
    if (!options.ends_with_store || !options.store_lost_writes) return;
    context_.After(options.lease.renew_every / 2, [this] {
      if (context_.phase == Phase::kOut) return;
      if (!context_.options.store_lost_writes()) return AskProviders();
      tracker_.Freeze(absl::FailedPreconditionError("the control plane has lost writes"));
    });
  }

  void OnFrozen(const Status& why) {
    peer_switch_.End();
    observer_->OnFrozen(why);
    if (context_.options.ends_with_store) Out(absl::AbortedError(why.message()));
  }

  void Out(const Status& why) {
    if (context_.phase == Phase::kOut || context_.phase == Phase::kClosing) return;
    context_.phase = Phase::kOut;
    lease_->Stop();
    evictor_.Stop();
    serving_.Stop();
    views_.Reset(why);
    if (joiner_.in_progress()) return joiner_.End(absl::AbortedError(why.message()));
    // An evictor that took our lease may have died before it changed the view.
    const bool store_ended = context_.options.ends_with_store && frozen();
    if (!store_ended && view()->Find(context_.self()) != nullptr) {
      views_.RemoveSelf([](const Status&) {});
    }
    observer_->OnEvicted(why);  // which logs the reason
  }

  void OnView(bool continuous) {
    const ViewPtr view = context_.view;
    if (lease_ != nullptr) lease_->OnView(*view);
    peer_switch_.OnView(*view);
    voter_.OnView(*view);
    evictor_.OnView(view);
    sessions_.OnView(*view);
    reach_.OnView(*view);
    const Member* self_now = view->Find(context_.self());
    if (self_now != nullptr) context_.options.self.state = self_now->state;
    const bool removed = self_now == nullptr &&
                         (context_.phase == Phase::kMember || context_.phase == Phase::kEntered);
    if (removed) serving_.Stop();
    if (context_.phase == Phase::kMember) ReportHealth();
    observer_->OnView(view, continuous);
    if (removed && !lost_.ok()) return Out(lost_);
    if (removed) {
      Out(absl::AbortedError("view " + std::to_string(view->version) +
                             " does not have this incarnation any more: it was evicted"));
    }
  }

  // ---- The lease

  void OnRenewed(const internal::LeaseKeeper::Renewal& renewal, uint64_t revision) {
    QUERN_DCHECK(lost_.ok());
    const bool late = internal::Injected(internal::ProtocolFault::kLeaseFromAnswer);
    const Time until =
        (late ? context_.clock.Now() : renewal.sent) + context_.options.lease.fence_at;
    if (context_.phase != Phase::kClosing) serving_.OnRenewed(until);
    peer_switch_.OnRenewed(renewal.sent, renewal.view_version);
    peer_lease_.OnRenewed(renewal.sent);
    evictor_.OnOwnRenewal(renewal.sent, revision);
    const bool is_first = context_.phase == Phase::kLeasing;
    joiner_.OnRenewed(renewal.incarnation);
    if (is_first) return;
    if (context_.phase == Phase::kMember) {
      for (const Member& member : view()->members) {
        if (member.process_id != context_.self()) evictor_.EvictIfSilent(member);
      }
      evictor_.leases().ReadDue();
      CheckReach(revision);
    }
    if (++renewals_ % kRenewalsPerRefresh != 0) return;
    tracker_.Fetch();
    if (context_.options.ends_with_store) CheckIdentity();
  }

  void CheckReach(uint64_t revision) {
    reach_.OnOwnRenewal(revision);
    resolver_.OnOwnRenewal(revision);
    lease_->SetUnreachable(reach_.Unreachable());
    ReportHealth();
  }

  void ReportHealth() {
    MembershipHealth health{.waiting_evictions = evictor_.Waiting(),
                            .is_isolated = reach_.IsIsolated()};
    for (const remoting::ProcessId& process : reach_.Unreachable()) {
      health.unreachable.push_back(view()->Find(process)->node_id);
    }
    observer_->OnHealth(health);
  }

  // A store that went back uses its revisions again, so a late write of a recovery may replace the
  // identity without knowing of this incarnation. A stale read has a lower number, or announces this id.
  void CheckIdentity() {
    context_.records.Get(
        Table::kControl, StoreIncarnationKey(context_.options.cluster_id),
        context_.options.record_timeout, context_.Posted([this](const StatusOr<Record>& read) {
          const StoreIdentity& own = context_.options.store;
          v1::StoreIncarnation stored;
          if (!read.ok() || !stored.ParseFromString(read->value)) return;
          const bool is_own = stored.id() == own.id || stored.recovery().next_id() == own.id;
          if (is_own || stored.number() < own.number || context_.phase != Phase::kMember) return;
          tracker_.Freeze(absl::FailedPreconditionError(
              "the store has another identity: the control plane has lost writes"));
        }));
  }

  // A member that is asked to promise against itself has lost its lease, even if it cannot read that.
  void Promise(const remoting::NodeIdentity& from, const v1::PromiseRequest& request) {
    std::optional<Duration> wait = voter_.Promise(request);
    if (!wait) return;
    if (request.process_id() == ToBytes(context_.self()) && voter_.Bars(context_.self())) {
      if (context_.phase < Phase::kMember) return;  // it answers when its join has ended
      OnLeaseLost(
          absl::AbortedError("lease of " + self().node_id + ": evicted by " + from.node_id));
      wait = serving_.MarginLeft();
    }
    v1::PromiseReply reply;
    reply.set_process_id(request.process_id());
    reply.set_lease_id(request.lease_id());
    reply.set_wait_us(internal::ToMicroseconds(*wait));
    context_.port->SendToMember({from.advertised_address, from.process_id}, Pack(reply));
  }

  // The other members may be unable to tell that a holder of a peer lease has stopped. So it removes
  // itself from the view before it reports its end, after which it may be destroyed.
  void OnLeaseLost(const Status& why) {
    const Member* const entry =
        context_.phase == Phase::kMember ? view()->Find(context_.self()) : nullptr;
    if (entry == nullptr || !entry->has_peer_lease) return Out(why);
    if (!lost_.ok()) return;
    lost_ = why;
    lease_->Stop();
    peer_switch_.End();
    serving_.Stop();
    context_.After(serving_.MarginLeft(), [this] {
      if (context_.phase != Phase::kMember) return;
      views_.RemoveSelf([this](const Status&) { Out(lost_); });
      context_.After(context_.options.lease.renew_timeout, [this] { Out(lost_); });
    });
  }

  void ReplaceLease(uint64_t lease_id) {
    if (context_.phase == Phase::kClosing) return;  // only the view is left to change
    if (context_.phase != Phase::kMember && context_.phase != Phase::kEntered) {
      return Out(absl::AbortedError("the control plane has lost the lease of " + self().node_id +
                                    " while it joined: " + lease_->trouble()));
    }
    views_.SetOwnLease(
        lease_id, [this, lease_id](const Status& status) { OnLeaseReplaced(lease_id, status); });
  }

  void OnLeaseReplaced(uint64_t lease_id, const Status& status) {
    if (context_.phase != Phase::kMember && context_.phase != Phase::kEntered) return;
    if (status.ok()) {
      context_.logger.Log(LogLevel::kInfo, "the lease is replaced",
                          {{"incarnation", self().incarnation}, {"why", lease_->trouble()}});
      return lease_->Replaced(lease_id);
    }
    if (absl::IsUnavailable(status)) return lease_->NotReplaced();
    OnLeaseLost(absl::AbortedError(status.message()));  // evicted, or the control plane was rebuilt
  }

  internal::MembershipContext context_;
  internal::SessionPlan sessions_{context_};
  MembershipObserver* const observer_;
  internal::ViewTracker tracker_;
  internal::ViewWriter views_;
  internal::ServingTime serving_{context_, *observer_, [this] { return lease_->trouble(); }};
  internal::PeerLeaseSwitch peer_switch_{context_};
  internal::PeerVoter voter_{context_, peer_switch_, tracker_};
  internal::PeerLease peer_lease_;
  internal::Evictor evictor_;
  internal::ReachMonitor reach_{context_, evictor_.leases()};
  internal::PartitionResolver resolver_{context_, reach_};
  internal::Joiner joiner_;
  std::unique_ptr<internal::LeaseKeeper> lease_;  // created by Join()
  uint64_t renewals_ = 0;
  Status lost_;          // why the lease of this incarnation is lost, while it removes itself
  bool leaves_ = false;  // Leave() was called
};

Membership::Membership(MembershipOptions options, ControlPlane& records, ControlPlane& leases,
                       Executor& executor, Clock& clock, Random& random, Logger& logger,
                       MembershipPort* port, MembershipObserver* observer)
    : impl_(std::make_unique<Impl>(std::move(options), records, leases, executor, clock, random,
                                   logger, port, observer)) {}
Membership::~Membership() = default;

void Membership::Join(Duration timeout, Done done) { impl_->Join(timeout, std::move(done)); }
void Membership::Leave(Done done) { impl_->Leave(std::move(done)); }
void Membership::SetDrained(bool drained, Done done) {
  impl_->SetDrained(drained, std::move(done));
}
void Membership::Close(Done done) { impl_->Close(std::move(done)); }
void Membership::Down(std::string_view node_id, bool exited, Done done) {
  impl_->Down(node_id, exited, std::move(done));
}
ViewPtr Membership::view() const { return impl_->view(); }
const Member& Membership::self() const { return impl_->self(); }
Time Membership::serving_until() const { return impl_->serving_until(); }
bool Membership::frozen() const { return impl_->frozen(); }
FormerStore Membership::former_store() const { return impl_->former_store(); }
void Membership::OnHigherVersion(uint64_t version) { impl_->OnHigherVersion(version); }
bool Membership::Handles(std::string_view type) {
  return IsOneOf<v1::ViewPushed, v1::ExitWitnessed, v1::PeerLeaseRequest, v1::PeerLeaseReply,
                 v1::PromiseRequest, v1::PromiseReply, v1::DialBackRequest, v1::DialBackReply>(
      type);
}
void Membership::OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body) {
  impl_->OnMessage(from, body);
}
void Membership::OnSessionUp(const remoting::NodeIdentity& peer) { impl_->OnSessionUp(peer); }
void Membership::OnSessionDown(const remoting::SessionEnd& end) { impl_->OnSessionDown(end); }
void Membership::OnSuspicion(const remoting::ProcessId& process, bool suspected) {
  impl_->OnSuspicion(process, suspected);
}

}  // namespace quern::cluster
