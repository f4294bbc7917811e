#include "grain/grain_object.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include <absl/strings/str_cat.h>

#include "grain/activation.h"
#include "grain/eager_note.h"
#include "grain/failure_text.h"
#include "grain/grain_host.h"
#include "grain/kind_registration.h"
#include "grain/leaving_waits.h"
#include "grain/name_keeper.h"
#include "grain/record_write.h"
#include "grain/store_call.h"
#include "grain/store_limits.h"
#include "grain/trial.h"
#include "messaging/handler_error.h"
#include "quern/runtime/internal/home_gate.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/logger.h"
#include "quern/support/backoff.h"
#include "record/record.h"
#include "record/record_transaction.h"
#include "scheduler/timer_wheel.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

constexpr support::Backoff kOwedSaveBackoff(std::chrono::milliseconds(50), std::chrono::seconds(1));

// Returns true if another try may succeed.
bool MayPass(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kResourceExhausted:
    case absl::StatusCode::kUnknown:  // an exception was thrown
    case absl::StatusCode::kInternal:
      return true;
    default:
      return false;
  }
}

// Limits the time that all tries may take together. When the limit passes, the turn's current wait
// and all later ones are cancelled. The turn stays on one worker, and the timer fires on the same
// worker, so no locking is needed.
class ActivationLimit : private TimerNode {
 public:
  // Duration::max() means no limit.
  ActivationLimit(Turn& turn, Duration timeout)
      : turn_(turn), timeout_(timeout), until_(TimeAfter(turn.worker->ReadClock(), timeout)) {
    if (until_ != kNever) turn_.worker->timers().Arm(this, until_, &ActivationLimit::OnTimer);
  }
  ~ActivationLimit() { turn_.worker->timers().Cancel(this); }
  ActivationLimit(const ActivationLimit&) = delete;
  ActivationLimit& operator=(const ActivationLimit&) = delete;

  Time until() const { return until_; }
  bool passed() const { return passed_; }

  Status Error(int tries, const Status& last) const {
    const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(timeout_).count();
    return absl::DeadlineExceededError(absl::StrCat("not active within the activate_timeout of ",
                                                    ms, " ms (tries: ", tries,
                                                    "); last error: ", last.message()));
  }

 private:
  static void OnTimer(TimerNode* node) {
    auto* limit = static_cast<ActivationLimit*>(node);
    limit->passed_ = true;
    Waiter::CancelTurn(limit->turn_);
  }

  Turn& turn_;
  const Duration timeout_;
  const Time until_;
  bool passed_ = false;
};

// This is no StoreCall, because an outage of the global control plane must not slow down the own store.
Status PassHomeGate(Activation& activation) {
  const HomeGate& gate = activation.services().home_gate();
  if (!gate.is_set() || activation.kind().options.stateless_workers > 0) return absl::OkStatus();
  const Duration timeout = activation.kind().options.state_timeout;
  const Time deadline =
      TimeAfter(TimeAfter(activation.services().clock().Now(), timeout), kStoreGrace);
  CallbackWait<bool> answer;
  gate.Pass(activation.grain_id(), timeout, [done = answer.callback()](const Status& status) {
    done(status.ok() ? StatusOr<bool>(true) : status);
  });
  if (answer.Wait(deadline) == Waiter::Outcome::kWoken) return answer.Take().status();
  return absl::UnavailableError("its node has stopped before the home of the grain was confirmed");
}

}  // namespace

Status GrainObject::Activate(Turn& turn) {
  const GrainOptions& options = activation_.kind().options;
  ActivationLimit limit(turn, options.activate_timeout);
  support::Backoff backoff(kRestartBackoffMin, kRestartBackoffMax);
  for (int tries = 1;; ++tries) {
    const Status activated = TryUnlessQuarantined(turn, limit.until());
    if (activated.ok()) break;
    const bool last = tries == options.activate_tries || !MayPass(activated.code()) ||
                      !CheckQuarantine(activation_).ok();
    if (!last && !limit.passed()) {
      Destroy();
      Waiter waiter;
      const Time next =
          std::min(TimeAfter(turn.worker->ReadClock(), backoff.Next()), limit.until());
      const bool stopped =
          waiter.Wait(next, /*cancellable=*/true) == Waiter::Outcome::kCancelled && !limit.passed();
      if (stopped) return activated;
    }
    if (limit.passed()) return limit.Error(tries, activated);
    if (last) return activated;
  }
  turn.cancelled = activation_.StopRequested();  // a cancellation by the limit came too late
  if (record() != nullptr) record()->WatchChanges();
  if (options.placement.relocation != Relocation::kEager) return absl::OkStatus();
  Status kept = activation_.RunGuarded(turn, "its listing", [&](Context&) { return KeepEager(); });
  if (!kept.ok()) RunOnDeactivate(turn, kept).IgnoreError();
  return kept;
}

// This follows OnActivate, because a grain that refuses its key must not be activated again and again.
Status GrainObject::KeepEager() {
  if (options().stateless_workers > 0 || !IsProgramKind(activation_.grain_id().kind) ||
      activation_.services().stopping()) {
    return absl::OkStatus();
  }
  const StatusOr<bool> listed = KeepOwnName("an eager grain", /*is_new=*/true);
  const std::shared_ptr<NameKeeper> keeper = KeeperOf(activation_);
  has_eager_note_ = listed.value_or(false) && keeper != nullptr && keeper->ReadsStateStore();
  return has_eager_note_ ? WriteEagerNote(activation_) : listed.status();
}

// The grain of a name is Quern's own, and refuses to start its actor instead.
Status GrainObject::TryUnlessQuarantined(Turn& turn, Time until) {
  if (!IsProgramKind(activation_.grain_id().kind)) return TryToActivate(turn, until);
  if (Status free = CheckQuarantine(activation_); !free.ok()) return free;
  const std::shared_ptr<Trial> trial = Trial::Begin(activation_, turn, "");
  if (trial == nullptr) return TryToActivate(turn, until);
  Status activated = CheckQuarantine(activation_);  // the node may just have counted a loss
  if (activated.ok()) activated = TryToActivate(turn, until);
  trial->End();
  trials_left_ = HoldsTrials(activation_) ? kTrialsPerActivation : 0;
  return activated;
}

Status GrainObject::TryToActivate(Turn& turn, Time until) {
  refused_ = false;
  if (!activation_.MayServe()) return activation_.FencedError(activation_.Path());
  if (Status made = Construct(turn); !made.ok()) return made;
  // A grain with a fixed home passes only if it has no state, so that it outlasts the global control plane.
  if (record() == nullptr || activation_.epoch().home_term != 0) {
    if (Status passed = PassHomeGate(activation_); !passed.ok()) return passed;
  }
  if (record() != nullptr) {
    Status claimed = activation_.RunGuarded(
        turn, "its State", [&](Context& context) { return ClaimState(context.system()); });
    // Whether or not the store has applied the claim, no handler has run, and the next claim replaces it.
    if (absl::IsDeadlineExceeded(claimed)) {
      return WithReason(absl::UnavailableError(claimed.message()), Reason::kStorageUnavailable);
    }
    if (!claimed.ok()) return claimed;
  }
  // The lease may have expired while the state was being claimed. A newer activation may then exist
  // on another node.
  if (!activation_.MayServe()) return activation_.FencedError(activation_.Path());
  Status activated = activation_.RunGuarded(turn, "OnActivate", [&](Context&) {
    turn.deadline = until;
    return instance_.grain->OnActivate();
  });
  refused_ = !activated.ok() && state_lost_.ok();
  return activated.ok() ? state_lost_ : activated;
}

Status GrainObject::Construct(Turn& turn) {
  const GrainKind& kind = activation_.kind();
  turn.constructing = &activation_;
  Status made = activation_.RunGuarded(turn, "its constructor", [&](Context&) {
    instance_ = kind.type.make();
    return absl::OkStatus();
  });
  turn.constructing = nullptr;
  if (!made.ok()) return made;
  if (record() == nullptr) return made;
  if (Status fit = record()->CheckMembers(); !fit.ok()) return fit;
  if (kind.options.stateless_workers > 0) {
    return absl::FailedPreconditionError(
        "its class has a State, and a kind with stateless_workers keeps none: host it as an "
        "ordinary grain");
  }
  return absl::OkStatus();
}

Status GrainObject::ClaimState(System& system) {
  const GrainKind& kind = activation_.kind();
  const GrainId& id = activation_.grain_id();
  const Duration timeout = kind.options.state_timeout;
  const KindsElsewhere& elsewhere = activation_.services().kinds_elsewhere();
  if (Status seen = elsewhere.CheckStateStore(id.kind, *kind.state_store); !seen.ok()) return seen;
  const StatusOr<Epoch> epoch = kind.store_run->ClaimEpoch(activation_, timeout);
  if (!epoch.ok()) return epoch.status();
  if (Status known = registration().Await(record()->value(), kind.options, system); !known.ok())
    return known;
  StatusOr<ClaimedState> claimed = AwaitStore<ClaimedState>(activation_, timeout, [&](auto done) {
    kind.state_store->Claim(id, *epoch, timeout, std::move(done));
  });
  if (!claimed.ok()) return claimed.status();
  if (!claimed->exists && activation_.epoch().home_term == 0) {
    if (Status passed = PassHomeGate(activation_); !passed.ok()) return passed;
  }
  // A program's store may pass on the answer of one of Quern's.
  claimed->keeps_rows = claimed->keeps_rows && kind.state_store->row_store() != nullptr;
  return record()->Load(*this, *std::move(claimed));
}

void GrainObject::Deactivate(Turn& turn, Status* why) {
  GrainHost& host = activation_.services().grain_host();
  const GrainId& id = activation_.grain_id();
  const bool waited_for = host.leaving_waits().AddQueued(activation_);
  const bool had_state = state_lost_.ok() && !activation_.abandoned();
  if (Status saved = AwaitHeldSaves(); had_state && !saved.ok()) *why = std::move(saved);
  const Status ended = RunOnDeactivate(turn, *why);
  if (had_state && !state_lost_.ok()) host.last_saves().NoteFailed(id, state_lost_);
  if (waited_for) host.leaving_waits().Remove(activation_);
  if (ended.ok()) return;
  activation_.services().logger().Log(LogLevel::kError, "OnDeactivate failed",
                                      {{"grain", id}, {"error", ended.ToString()}});
}

Status GrainObject::RunOnDeactivate(Turn& turn, const Status& why) {
  bool has_unsaved = false;
  Status ended = activation_.RunGuarded(turn, "OnDeactivate", [&](Context&) {
    const auto may_write = [&] {
      return record() != nullptr && state_lost_.ok() && activation_.MayServe();
    };
    // A hook that only takes a saved value apart must not cause a save.
    has_unsaved = record() != nullptr &&
                  (record()->unsaved().is_watching() ? record()->NeedsLastSave()
                                                     : record()->HasAcknowledgedChange());
    if (has_unsaved) record()->unsaved().NoteLeftChange();
    instance_.grain->OnDeactivate(why);
    if (has_unsaved && may_write() && record()->NeedsLastSave()) {
      const Status saved = record()->Save(/*clears=*/false, WriteMode::kWait);
      if (!saved.ok()) return Tried("save what its handlers had left unsaved", saved);
    }
    if (has_eager_note_ && why.ok()) DeleteEagerNote(activation_);
    return may_write() ? record()->FinishClear() : absl::OkStatus();
  });
  if (record() != nullptr &&
      (record()->HasDroppedChange() || (has_unsaved && record()->HasAcknowledgedChange()))) {
    ReportLoss(!state_lost_.ok() ? state_lost_ : !ended.ok() ? ended : why);
  }
  return ended;
}

void GrainObject::ReportLoss(const Status& why) const {
  const GrainId& id = activation_.grain_id();
  activation_.services().grain_host().last_saves().NoteLoss(id.kind);
  activation_.services().logger().Log(
      LogLevel::kError, "a grain may have lost changes that its handlers had left unsaved",
      {{"grain", id},
       {"why", why.ok() ? "a handler has failed, or the lease has ended" : why.ToString()}});
}

void GrainObject::Destroy() {
  Record* const held = instance_.grain == nullptr ? nullptr : record();
  if (held != nullptr && held->is_blank()) {
    activation_.kind().state_store->Retire(held->queue().claim());
  }
  instance_ = {};
  timers_.reset();
  state_lost_ = absl::OkStatus();
}

ActorTimers* GrainObject::Timers(bool make) {
  if (make && timers_ == nullptr) timers_ = std::make_unique<ActorTimers>();
  return timers_.get();
}

MailboxCell& GrainObject::cell() const { return activation_; }
const GrainOptions& GrainObject::options() const { return activation_.kind().options; }
WallTime GrainObject::WallNow() const { return activation_.services().clock().WallNow(); }

WallTime GrainObject::ExpiryNow() const {
  return activation_.services().grain_host().clock_steps().WallNowWithout(options().keep_replies);
}

KindRegistration& GrainObject::registration() const {
  return activation_.kind().RegistrationAt(activation_.epoch());
}
const KindRelease& GrainObject::release() const { return registration().release(); }
const KindDescription& GrainObject::description() const { return registration().description(); }

Status GrainObject::BeforeWrite() {
  KindRegistration& kind = registration();
  const Clock& clock = activation_.services().clock();
  if (kind.shares_json()) kind.NoteWrite(clock.Now(), options().state_timeout);
  if (sets_unique_.load(std::memory_order_relaxed) && sets_unique_.exchange(false)) {
    return kind.AwaitUnique(clock, options().state_timeout);
  }
  return absl::OkStatus();
}

StatusOr<StateClaim> GrainObject::Write(const StateClaim& claim, StateSnapshot* snapshot) {
  if (Status ready = BeforeWrite(); !ready.ok()) return ready;
  return RecordWrite(activation_, claim, snapshot).Await();
}

// A stop leaves it one state_timeout, so that a store that is gone does not use up the time of the stop.
StatusOr<StateClaim> GrainObject::WriteOwed(const StateClaim& claim,
                                            const StateSnapshot* snapshot) {
  if (Status ready = BeforeWrite(); !ready.ok()) return ready;
  const Clock& clock = activation_.services().clock();
  Time until = TimeAfter(clock.Now(), kOwedSavePatience);
  for (int64_t retries = 0;; ++retries) {
    if (activation_.StopRequested() || activation_.services().stopping())
      until = std::min(until, TimeAfter(clock.Now(), options().state_timeout));
    std::optional<StateSnapshot> copy;
    if (snapshot != nullptr) copy = *snapshot;
    StatusOr<StateClaim> written = RecordWrite(activation_, claim, copy ? &*copy : nullptr).Await();
    const Time next = TimeAfter(clock.Now(), kOwedSaveBackoff.At(retries));
    if (!absl::IsUnavailable(written.status()) || next >= until || !activation_.MayServe())
      return written;
    Waiter waiter;
    waiter.Wait(next, /*cancellable=*/false);
    if (!activation_.MayServe()) return written;
  }
}

StatusOr<RowPage> GrainObject::ReadRows(const StateClaim& claim, const RowRange& range) {
  const Duration timeout = options().state_timeout;
  return AwaitStore<RowPage>(activation_, timeout, [&](auto done) {
    activation_.kind().state_store->row_store()->ReadRows(claim, range, timeout, std::move(done));
  });
}

StatusOr<std::vector<StoredEvent>> GrainObject::ReadEvents(const StateClaim& claim,
                                                           EventRange range) {
  const Duration timeout = options().state_timeout;
  return AwaitStore<std::vector<StoredEvent>>(activation_, timeout, [&](auto done) {
    activation_.kind().state_store->history()->ReadEvents(claim, range, timeout, std::move(done));
  });
}

void GrainObject::OnHeldSaveFailed(const Status& why) {
  activation_.services().logger().Log(LogLevel::kWarn, "a save failed; the grain is deactivated",
                                      {{"grain", activation_.grain_id()}, {"why", why.ToString()}});
  activation_.NoteSaveFailed();
}

HeldSaves& GrainObject::MakeHeldSaves() {
  activation_.store_turn().NoteUse();
  if (held_saves_ == nullptr) {
    held_saves_ = std::make_unique<HeldSaves>(*this);
    output_.store(&held_saves_->gate(), std::memory_order_release);
  }
  return *held_saves_;
}

Status GrainObject::AwaitHeldSaves() {
  if (held_saves_ == nullptr) return state_lost_;
  if (held_saves_->gate().in_transaction()) {  // it has begun without any
    return record()->transaction()->has_staged() ? OutputGate::WaitInTransaction() : state_lost_;
  }
  if (const Status saved = held_saves_->gate().Await(); !saved.ok()) LoseState(saved);
  return state_lost_;
}

void GrainObject::LoseState(const Status& why) {
  if (state_lost_.ok()) state_lost_ = why;
  const Turn* turn = CurrentTurn();
  if (turn != nullptr && turn->envelope != nullptr) {
    turn->effects.NoteUnavailable();  // a Deferred may pass `why` on
    FailAsk(turn->envelope, turn->effects.any() ? AfterEffects(why) : why);
  }
  if (activation_.reentrant()) activation_.reentrancy()->FailParkedAsks(why);
}

}  // namespace quern::internal
