#include "quern/cluster/membership.h"

#include <utility>

#include "fault_injection.h"
#include "membership/context.h"
#include "membership/evictor.h"
#include "membership/joiner.h"
#include "membership/lease_keeper.h"
#include "membership/session_plan.h"
#include "membership/view_writer.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "view/view_record.h"

namespace quern::cluster {

using internal::Phase;

namespace {

// After this many renewals the view is read directly, in case the watch has missed an event.
constexpr uint64_t kRenewalsPerRefresh = 4;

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
        evictor_(context_, views_),
        joiner_(context_, views_, evictor_, [this] { OnEntered(); }) {}

  ~Impl() {
    context_.alive.reset();
    tracker_.StopWatching();
  }

  // ---- Joining and leaving

  void Join(Duration timeout, Done done) {
    if (context_.phase != Phase::kIdle) {
      return done(absl::FailedPreconditionError("join: this member has joined already"));
    }
    if (Status valid = context_.options.lease.Validate(); !valid.ok()) return done(valid);
    context_.phase = Phase::kLeasing;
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
                      [this](const Status& why) { Out(why); },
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
    StopServing();
    views_.RemoveSelf([this, done = std::move(done)](const Status& status) {
      context_.phase = Phase::kOut;
      // Once we have left the view, the lease has no meaning, so a failure to close it does not
      // matter.
      lease_->Close([status, done](const Status&) { done(status); });
    });
  }

  void Rejoin(Member self, Duration timeout, Done done) {
    if (context_.phase != Phase::kOut) {
      return done(absl::FailedPreconditionError("rejoin: this incarnation is not over"));
    }
    context_.alive = std::make_shared<const int>(0);
    views_.Reset(absl::CancelledError("a new incarnation begins"));
    evictor_.Reset();
    sessions_.Reset();
    tracker_.StopWatching();
    leaves_ = false;
    self.incarnation = 0;
    self.state = MemberState::kJoining;
    context_.options.self = std::move(self);
    context_.phase = Phase::kIdle;
    Join(timeout, std::move(done));
  }

  // ---- Messages

  void OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body) {
    v1::ViewPushed pushed;
    v1::ExitWitnessed witnessed;
    if (body.type == v1::ViewPushed::descriptor()->full_name() &&
        pushed.ParseFromString(body.bytes) && internal::CheckViewRecord(pushed.view()).ok()) {
      tracker_.Learn(pushed.view(), false);
      return;
    }
    if (body.type == v1::ExitWitnessed::descriptor()->full_name() &&
        witnessed.ParseFromString(body.bytes)) {
      tracker_.OnHigherVersion(witnessed.view_version());
      return evictor_.OnWitness(from, witnessed);
    }
    context_.logger.Log(LogLevel::kWarn, "malformed message ignored",
                        {{"type", body.type}, {"from", from.node_id}});
  }
  void OnHigherVersion(uint64_t version) { tracker_.OnHigherVersion(version); }
  void OnSessionUp(const remoting::NodeIdentity& peer) {
    sessions_.OnSession(peer.process_id, true);
    evictor_.OnSessionUp(peer.process_id);
  }
  void OnSessionDown(const remoting::SessionEnd& end) {
    sessions_.OnSession(end.peer.process_id, false);
    evictor_.OnSessionDown(end);
  }
  void OnSuspicion(const remoting::ProcessId& process, bool suspected) {
    evictor_.OnSuspicion(process, suspected);
  }

  const ViewPtr& view() const { return context_.view; }
  const Member& self() const { return context_.options.self; }
  Time serving_until() const { return serving_until_; }
  bool frozen() const { return tracker_.frozen(); }
  FormerStore former_store() const {
    return {context_.options.store, context_.view, context_.options.lease.length, frozen()};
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
    context_.options.self.state = MemberState::kActive;
    context_.logger.Log(LogLevel::kInfo, "joined",
                        {{"incarnation", self().incarnation}, {"view", view()->version}});
    // Evict members whose process ended before this member joined. It never had a session with them
    // whose end it could notice. Often one of them is its own predecessor.
    for (const Member& member : view()->members) {
      if (member.process_id != context_.self()) evictor_.EvictIfGone(member);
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
    observer_->OnFrozen(why);
    if (context_.options.ends_with_store) Out(absl::AbortedError(why.message()));
  }

  void Out(const Status& why) {
    if (context_.phase == Phase::kOut || context_.phase == Phase::kClosing) return;
    context_.phase = Phase::kOut;
    lease_->Stop();
    evictor_.Stop();
    StopServing();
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
    evictor_.OnView(*view);
    sessions_.OnView(*view);
    const Member* self_now = view->Find(context_.self());
    if (self_now != nullptr) context_.options.self.state = self_now->state;
    const bool removed = self_now == nullptr &&
                         (context_.phase == Phase::kMember || context_.phase == Phase::kEntered);
    if (removed) StopServing();
    observer_->OnView(view, continuous);
    if (removed) {
      Out(absl::AbortedError("view " + std::to_string(view->version) +
                             " does not have this incarnation any more: it was evicted"));
    }
  }

  // ---- The lease

  void OnRenewed(const internal::LeaseKeeper::Renewal& renewal, uint64_t revision) {
    const bool late = internal::Injected(internal::ProtocolFault::kLeaseFromAnswer);
    const Time until =
        (late ? context_.clock.Now() : renewal.sent) + context_.options.lease.fence_at;
    if (context_.phase != Phase::kClosing && until > serving_until_) {
      serving_until_ = until;
      observer_->OnServingUntil(until);
      WarnWhenFenced();
    }
    evictor_.OnOwnRenewal(renewal.sent, revision);
    const bool is_first = context_.phase == Phase::kLeasing;
    joiner_.OnRenewed(renewal.incarnation);
    if (is_first) return;
    if (context_.phase == Phase::kMember) {
      for (const Member& member : view()->members) {
        if (member.process_id != context_.self()) evictor_.EvictIfSilent(member);
      }
      evictor_.leases().ReadDue();
    }
    if (++renewals_ % kRenewalsPerRefresh != 0) return;
    tracker_.Fetch();
    if (context_.options.ends_with_store) CheckIdentity();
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

  // Logs a warning a little after the lease has run out. A process that resumes after its eviction
  // learns of the eviction first and then logs only that.
  void WarnWhenFenced() {
    if (std::exchange(told_fenced_, false)) {
      context_.logger.Log(LogLevel::kInfo, "the lease is renewed: this node serves again",
                          {{"incarnation", self().incarnation}});
    }
    context_.executor.Cancel(fence_timer_);
    const Duration left = serving_until_ - context_.clock.Now();
    fence_timer_ = context_.After(left + context_.options.lease.renew_timeout, [this] {
      if (context_.phase != Phase::kMember || context_.clock.Now() < serving_until_) return;
      told_fenced_ = true;
      context_.logger.Log(LogLevel::kWarn,
                          "fenced: the lease could not be renewed, nothing is served until it is",
                          {{"incarnation", self().incarnation},
                           {"why", lease_->trouble().empty()
                                       ? "no renewal was sent in time: was this process paused?"
                                       : lease_->trouble()}});
    });
  }

  void StopServing() {
    serving_until_ = Time::min();
    observer_->OnServingUntil(serving_until_);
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
    Out(absl::AbortedError(status.message()));  // evicted, or the control plane was rebuilt
  }

  internal::MembershipContext context_;
  internal::SessionPlan sessions_{context_};
  MembershipObserver* const observer_;
  internal::ViewTracker tracker_;
  internal::ViewWriter views_;
  internal::Evictor evictor_;
  internal::Joiner joiner_;
  std::unique_ptr<internal::LeaseKeeper> lease_;  // one per incarnation
  uint64_t renewals_ = 0;
  Time serving_until_ = Time::min();
  Executor::TimerId fence_timer_ = 0;
  bool told_fenced_ = false;
  bool leaves_ = false;  // Leave() was called in this incarnation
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
void Membership::Rejoin(Member self, Duration timeout, Done done) {
  impl_->Rejoin(std::move(self), timeout, std::move(done));
}
ViewPtr Membership::view() const { return impl_->view(); }
const Member& Membership::self() const { return impl_->self(); }
Time Membership::serving_until() const { return impl_->serving_until(); }
bool Membership::frozen() const { return impl_->frozen(); }
FormerStore Membership::former_store() const { return impl_->former_store(); }
void Membership::OnHigherVersion(uint64_t version) { impl_->OnHigherVersion(version); }
bool Membership::Handles(std::string_view type) {
  return type == v1::ViewPushed::descriptor()->full_name() ||
         type == v1::ExitWitnessed::descriptor()->full_name();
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
