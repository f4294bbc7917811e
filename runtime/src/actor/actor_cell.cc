// All changes of an actor's state are in this one file. Start, stop, failure and restart lead into
// each other, so they have to be read and checked together.

#include "actor/actor_cell.h"

#include <optional>
#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "actor/eviction_exemption.h"
#include "actor/marks.h"
#include "actor/source_call.h"
#include "actor/spawn_durations.h"
#include "actor/supervisor_policy.h"
#include "actor/terminated.h"
#include "cell/dead_letters.h"
#include "cell/message_loop.h"
#include "cell/refusals.h"
#include "messaging/envelope_extra.h"
#include "messaging/prefetch.h"
#include "quern/runtime/context.h"
#include "quern/runtime/death_watch.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/lifecycle_events.h"
#include "quern/runtime/logger.h"
#include "scheduler/worker.h"

namespace quern::internal {

// An idle actor consists of this, its object, and its name if one was given.
static_assert(sizeof(ActorCell) == ActorLayout::kCellBytes && ActorLayout::kCellBytes <= 88);
static_assert(alignof(ActorCell) == ActorLayout::kCellAlignment);

namespace {

Time Now(const Turn& turn) { return turn.worker->ReadClock(); }

// Publishes an event about the actor. `why` is for the events that have a reason.
template <typename E, typename... Why>
void Publish(const ActorNode& actor, const Turn& turn, const Why&... why) {
  actor.services().events().PublishWith(
      [&] { return E{actor.Path(), std::string(actor.ClassName()), why..., Now(turn)}; });
}

}  // namespace

// --- Creation ---------------------------------------------------------------------------------

CellPtr<ActorNode> ActorCell::NewRoot(CellServices* services, RootHooks hooks) {
  services->AddRef();  // for the whole tree
  const SpawnRequest request{std::nullopt, &kRootFactory, nullptr, nullptr};
  auto* root = ::new (Allocate(request)) ActorCell(services, nullptr, request);
  root->MakeExtras().root = std::make_unique<RootExtras>(std::move(hooks), services->logger());
  root->MarkSignal(kStartSignal);
  root->Start();
  return CellPtr<ActorNode>::Adopt(root);
}

StatusOr<CellPtr<ActorNode>> ActorCell::Spawn(ActorNode& parent, const SpawnRequest& request) {
  CellServices& services = parent.services();
  const SpawnOptions* const options = request.options;
  std::unique_ptr<PolicyMailbox> mailbox;
  Scheduler* scheduler = nullptr;
  if (const ActorClass& its = *request.factory->actor_class; !its.hook_mistake.empty()) {
    return RefuseHooks(its.name, its.hook_mistake);
  }
  if (request.name.has_value()) {
    if (Status valid = ActorName::Validate(*request.name); !valid.ok()) return valid;
  }
  if (options != nullptr) {
    if (Status valid = CheckDurations(*options); !valid.ok()) return valid;
    if (Status valid = options->supervisor.Validate(); !valid.ok()) return valid;
    StatusOr<std::unique_ptr<PolicyMailbox>> made = PolicyMailbox::Make(options->mailbox);
    if (!made.ok()) return made.status();
    mailbox = *std::move(made);
    const StatusOr<Scheduler*> found = services.schedulers().Of(options->dispatcher);
    if (!found.ok()) return found.status();
    scheduler = *found;
  }
  if (services.stopping()) {
    return services.Refused(StopError("spawn: the system is stopping"));
  }
  auto* const cell = ::new (Allocate(request)) ActorCell(&services, &parent, request);
  auto node = CellPtr<ActorNode>::Adopt(cell);
  cell->KeepArguments(request.arguments);
  if (options != nullptr) {
    cell->SetPolicyMailbox(std::move(mailbox));
    cell->SetScheduler(*scheduler);
    cell->KeepOptions(*options);
  }
  cell->KeepOwner();
  cell->AllowWindDown();
  const bool own = options != nullptr && !options->supervisor.is_default();
  const Supervisor& supervisor = own ? options->supervisor : services.options().supervisor;
  if (supervisor.policy().fail_on_returned_errors) cell->after_message_ = true;
  cell->MarkSignal(kStartSignal);
  // From here on others can find the cell and send to it. Its mailbox is not idle, so only Start()
  // schedules it.
  if (Status added = parent.family().children.Add(cell); !added.ok()) return added;
  cell->Start();
  return node;
}

// --- Messages ---------------------------------------------------------------------------------

void ActorCell::PrefetchOwnMemory() const {
  if (const ActorExtras* const extras = extras_if_any()) {
    PrefetchToRead(&extras->wind_down);
    PrefetchToRead(&extras->timers);
  }
  PrefetchTurn();
}

void ActorCell::PrefetchWork() const {
  ActorNode::PrefetchWork();
  const ActorExtras* const extras = extras_if_any();
  if (extras != nullptr && extras->timers != nullptr)
    PrefetchLines(extras->timers.get(), sizeof(ActorTimers));
}

void ActorCell::RunTurn(Worker& worker) { TurnOf(*this, worker); }

MailboxCell::TurnEnd ActorCell::RunMessages(Turn& turn, int clock_mask) {
  return MessageLoop(*this, turn, clock_mask);
}

QUERN_ALWAYS_INLINE TurnResult ActorCell::Handle(Turn& turn, Envelope* envelope, Thunk thunk,
                                                 void* self) {
  if (const Failed why = RunMessage(turn, envelope, thunk, self); why != nullptr) [[unlikely]] {
    return FailWhenAlone(turn, *why);
  }
  return after_message_ ? AfterMessage(turn) : TurnResult::kContinue;
}

QUERN_ALWAYS_INLINE TurnResult ActorCell::OnMessage(Turn& turn, Envelope* envelope) {
  Thunk thunk = actor_class().handlers->Find(*envelope);
  void* self = object();
  if (in_state_ || owned_) [[unlikely]] {
    if (owned_ && (KeepsForOwner(turn, envelope) || RefusedByOwner(envelope))) {
      return TurnResult::kContinue;
    }
    if (in_state_) extras().states.Find(*envelope, &thunk, &self);
  }
  if (thunk == nullptr) [[unlikely]] {
    return IsPlaceholder(*envelope) ? OnPlaceholder(turn, envelope)
                                    : OnUnknownMessage(turn, envelope);
  }
  return Handle(turn, envelope, thunk, self);
}

TurnResult ActorCell::OnUnknownMessage(Turn& turn, Envelope* envelope) {
  if (envelope->signature == &kSignature<TerminatedSignature>) return OnTerminated(turn, envelope);
  if (actor_class().any != nullptr) return Handle(turn, envelope, actor_class().any, object());
  const std::string_view message = envelope->signature->message_name;
  const std::string hint(HintAbout(*this, *envelope->signature));
  if (!envelope->is_ask()) {
    services().dead_letters().Add(*envelope, DeadLetterReason::kUnhandled, Path(), hint);
  }
  DropEnvelope(envelope, absl::NotFoundError(absl::StrCat(Path(), " has no handler for ",
                                                          std::string(message), hint)));
  return TurnResult::kContinue;
}

TurnResult ActorCell::OnTerminated(Turn& turn, Envelope* envelope) {
  if (BeginTerminated(*this, *envelope) && actor_class().on_terminated != nullptr) {
    return Handle(turn, envelope, &RunTerminated, static_cast<ActorNode*>(this));
  }
  FinishEnvelope(envelope);
  return TurnResult::kContinue;
}

bool ActorCell::TakesPlaceholders() const {
  return policy_mailbox() == nullptr && !reentrant() &&
         restart_limits().supervisor.policy().skip_after == 0;
}

// The source announces its next message last, so that a wind-down which begins here refuses it.
[[gnu::noinline]] TurnResult ActorCell::OnPlaceholder(Turn& turn, Envelope* placeholder) {
  SourceCall call(turn, *placeholder);
  TurnResult result = TurnResult::kContinue;
  if (in_state_ || !call.Share(*actor_class().handlers, object())) [[unlikely]] {
    const auto handle = [this] [[gnu::noinline]] (Turn & its, Envelope * ask) {
      return OnMessage(its, ask);
    };
    if (Envelope* ask = call.Replace(placeholder)) result = handle(turn, ask);
  } else if (const Failed why = RunMessage(turn, placeholder, &SourceCall::Run, &call)) {
    call.NoteThrown(*why);
    result = FailWhenAlone(turn, *why);
  } else if (after_message_) {
    result = AfterMessage(turn);
  }
  call.End(/*has_ended=*/result == TurnResult::kStopped);
  return result;
}

TurnResult ActorCell::AfterMessage(Turn& turn) {
  ActorExtras& mine = MakeExtras();
  mine.passivation.CountMessage();
  if (mine.wind_down.NoteMessage(*this)) Signal(kWindDownSignal);
  if (mine.failures != nullptr) {
    const Status returned = mine.failures->TakeReturned();
    if (!returned.ok()) return FailWhenAlone(turn, returned);
    if (!std::exchange(turn.skipped, false) && !turn.cancelled)
      mine.failures->budget().NoteHandled();
  }
  if (!mine.passivation.spent() || mine.wind_down.begun() || StopRequested() ||
      DeferUntilAlone(kIdleSignal) || !mine.passivation.MayEnd(turn)) {
    return TurnResult::kContinue;
  }
  return Passivate(turn);
}

// --- Signals ----------------------------------------------------------------------------------

TurnResult ActorCell::OnSignals(Turn& turn, uint32_t bits) {
  if ((bits & kStartSignal) != 0 && state_ == ActorState::kStarting && (bits & kStopSignal) == 0) {
    if (Construct(turn) == TurnResult::kStopped) return TurnResult::kStopped;
  }
  if ((bits & kStopSignal) != 0 && !stopping()) {
    if ((bits & kFailedSignal) != 0) LogFailureBeforeStop(*this, failures().TakeDeferred(), {});
    return BeginStop(turn);
  }
  if ((bits & kChildrenGoneSignal) != 0 && family().children.AllGone()) {
    if (stopping()) return FinishStop(turn);
    if (state_ == ActorState::kRestarting && Rebuild(turn) == TurnResult::kStopped) {
      return TurnResult::kStopped;
    }
  }
  const uint32_t rest = bits & ~(kStartSignal | kStopSignal | kChildrenGoneSignal);
  return rest == 0 ? TurnResult::kContinue : OnLifeSignals(turn, rest);
}

TurnResult ActorCell::OnLifeSignals(Turn& turn, uint32_t bits) {
  TurnResult result = TurnResult::kContinue;
  const auto on = [&](uint32_t bit) {
    return result == TurnResult::kContinue && (bits & bit) != 0;
  };
  if (on(kTimerSignal)) {
    if (const Status told = FireTimers(turn); !told.ok()) result = FailWhenAlone(turn, told);
  }
  if (on(kDismissSignal) && !stopping()) {
    extras().owner->NoteStop(ActorOwner::StopCause::kDismissed);
    if (state_ != ActorState::kRunning || (bits & kFailedSignal) != 0) return BeginStop(turn);
    ReturnStash(SIZE_MAX);  // those that move are set aside first
    return BeginWindDown(turn, WindDown::Cause::kDismissed);
  }
  if (on(kFailedSignal) && state_ == ActorState::kRunning) {
    result = Fail(turn, failures().TakeDeferred());
  }
  if (on(kPauseOverSignal) && state_ == ActorState::kRestarting && failures().EndPause()) {
    result = Construct(turn);
  }
  if (on(kRestartSignal) && (state_ == ActorState::kRunning || state_ == ActorState::kSuspended ||
                             state_ == ActorState::kEscalated)) {
    result = BeginRestart(turn, Duration::zero(), /*keep_object=*/true);
  }
  if (on(kSuspensionSignal)) ObeySuspension(turn);
  if (on(kEscalationSignal)) result = TakeEscalations(turn);
  if (on(kResumeSignal) && state_ == ActorState::kEscalated) result = Resume(turn);
  return result == TurnResult::kContinue ? OnWindDownSignals(turn, bits) : result;
}

Status ActorCell::Request(LifeOrder order) {
  if (closed()) return absl::UnavailableError(absl::StrCat(Path(), " has stopped"));
  if (order == LifeOrder::kRestart && !restart_limits().repeatable) {
    return absl::FailedPreconditionError(
        absl::StrCat("restart ", Path(), ": an argument of its constructor cannot be copied"));
  }
  MakeExtras().to_be_suspended = order == LifeOrder::kSuspend;
  Signal(order == LifeOrder::kRestart ? kRestartSignal : kSuspensionSignal);
  return absl::OkStatus();
}

void ActorCell::ObeySuspension(Turn& turn) {
  const bool suspend = extras().to_be_suspended;
  if (suspend && state_ == ActorState::kRunning) {
    state_ = ActorState::kSuspended;
    MakeExtras().passivation.StopTimer();
    Publish<ActorSuspended>(*this, turn, absl::OkStatus());
  } else if (!suspend && state_ == ActorState::kSuspended) {
    state_ = ActorState::kRunning;
    MakeExtras().passivation.RestartIdleTime();
    Publish<ActorResumed>(*this, turn);
  }
}

// --- Wind-down --------------------------------------------------------------------------------

TurnResult ActorCell::OnWindDownSignals(Turn& turn, uint32_t bits) {
  using enum WindDown::Cause;
  const WindDown& wind_down = extras().wind_down;
  if (stopping()) return TurnResult::kContinue;
  if ((bits & kWindDownSignal) != 0 && wind_down.requested()) return BeginWindDown(turn, kResized);
  if (wind_down.begun()) return HasAwayTurns() ? TurnResult::kContinue : StopIfWoundDown(turn);
  if (state_ != ActorState::kRunning) return TurnResult::kContinue;
  if ((bits & kIdleSignal) != 0 && MakeExtras().passivation.Expired(turn)) {
    return Passivate(turn);
  }
  if ((bits & kEvictionSignal) == 0) return TurnResult::kContinue;
  if (parent() == nullptr) {
    MakeExtras().root->eviction.Run(turn, *this);
  } else if (!owned_ && extras().passivation.MayEvict(turn) && LivingChildren().empty()) {
    return BeginWindDown(turn, kEvicted);  // otherwise the reasons for choosing it no longer hold
  }
  return TurnResult::kContinue;
}

// A stop would drop a stash, and a restart stops children at once and repeats the stash. So the actor
// then tries again after a later message, or after its idle time.
TurnResult ActorCell::Passivate(Turn& turn) {
  if (!HasMark<EvictionExemption>(*parent())) {
    if (!WindDown::HoldsMessages(*this, Now(turn))) {
      return BeginWindDown(turn, WindDown::Cause::kPassivated);
    }
    MakeExtras().passivation.RestartIdleTime();
    return TurnResult::kContinue;
  }
  const bool has_work = (stash() != nullptr && stash()->size() != 0) ||
                        WindDown::HasBusyDescendants(*this, Now(turn));
  if (!has_work && MakeExtras().passivation.Renew()) Signal(kRestartSignal);
  return TurnResult::kContinue;
}

TurnResult ActorCell::BeginWindDown(Turn& turn, WindDown::Cause cause) {
  Guard();
  MakeExtras().wind_down.Begin(cause);
  return StopIfWoundDown(turn);
}

TurnResult ActorCell::StopIfWoundDown(Turn& turn) {
  using enum WindDown::Cause;
  ActorExtras& mine = MakeExtras();
  const WindDown::Cause cause = mine.wind_down.cause();
  if (mine.wind_down.is_optional() &&
      (mine.passivation.paused() || WindDown::HoldsMessages(*this, Now(turn)))) {
    mine.wind_down.Cancel();
    mine.passivation.RestartIdleTime();
    return TurnResult::kContinue;
  }
  const bool cannot_finish = cause == kDismissed && state_ != ActorState::kRunning;
  if (!cannot_finish && !mine.wind_down.IsOver(turn, *this)) return TurnResult::kContinue;
  if (cause == kPassivated) Publish<ActorPassivated>(*this, turn);
  if (cause == kEvicted) Publish<ActorEvicted>(*this, turn);
  return BeginStop(turn);
}

// --- Start ------------------------------------------------------------------------------------

TurnResult ActorCell::Construct(Turn& turn) {
  if (parent() == nullptr) {
    state_ = ActorState::kRunning;
    MakeExtras().root->eviction.Arm(turn);
    return TurnResult::kContinue;
  }
  if (owned_ && !extras().owner->CheckMayRun().ok()) return BeginStop(turn);
  const bool again = state_ == ActorState::kRestarting;
  if (again) {
    if (in_state_) ChangeStates([](StateStack& states) { return states.Clear(), true; });
    ReturnStash(SIZE_MAX);
  }
  Status status = ConstructObject(turn);
  if (status.ok()) status = RunOnStart(turn);
  if (!status.ok()) return Fail(turn, status);
  const bool restarted = again && failures().Started();
  if (restarted) {
    ClassMetrics::AddOne(turn.worker->class_metrics().EntryOf(ClassName()).restarts);
    Publish<ActorRestarted>(*this, turn);
    family().children.RestartKept();
  } else {
    Publish<ActorStarted>(*this, turn);
  }
  state_.store(ActorState::kRunning, std::memory_order_relaxed);
  if (after_message_) MakeExtras().passivation.RestartIdleTime();
  if (extras().to_be_suspended) ObeySuspension(turn);
  // OnStart may have stopped the actor. Then no message is handled.
  return StopRequested() ? BeginStop(turn) : TurnResult::kContinue;
}

Status ActorCell::RunOnStart(Turn& turn) {
  if (actor_class().on_start == nullptr) return absl::OkStatus();
  Failures* const failed = extras().failures.get();
  turn.deadline = failed != nullptr && failed->budget().starting()
                      ? failed->budget().start_deadline()
                      : TimeAfter(turn.worker->FreshNow(), restart_limits().start_timeout);
  return RunGuarded(turn, "OnStart",
                    [&](Context& context) { return actor_class().on_start(object(), context); });
}

// --- Stop and restart -------------------------------------------------------------------------

TurnResult ActorCell::BeginStop(Turn& turn) {
  if (owned_) NoteStop();
  // FinishStop() logs the rest, but a stop that times out does not get there.
  if (parent() == nullptr) extras().root->failure_log.LogCounted();
  if (state_ == ActorState::kRestarting) failures().kept().reset();
  state_.store(ActorState::kStopping, std::memory_order_relaxed);
  EndWork();
  return StopChildren() ? FinishStop(turn) : TurnResult::kContinue;
}

void ActorCell::RunOnStop(Turn& turn) {
  if (!has_object_ || actor_class().on_stop == nullptr) return;
  const bool cancellable = std::exchange(turn.cancellable, false);  // OnStop may still ask
  const Status status = RunGuarded(
      turn, "OnStop", [&](Context& context) { return actor_class().on_stop(object(), context); });
  turn.cancellable = cancellable;
  if (status.ok()) return;
  (void)failures().Take(status);  // failures of OnStop are not passed to the supervisor
  services().logger().Log(LogLevel::kError, "OnStop failed",
                          {{"actor", Path()}, {"why", status.ToString()}});
}

TurnResult ActorCell::FinishStop(Turn& turn) {
  turn.cancellable = false;  // the end may wait: for OnStop, or for users of borrowed parts
  RunOnStop(turn);
  EndWork();
  if (Family* have = family_if_any(); have != nullptr) {
    (void)have->escalations.Take();  // each of these children may hold this cell, in a cycle
    have->escalations.Forget();
  }
  std::vector<Envelope*> unhandled;
  CloseAndReport(turn, &unhandled);
  DestroyObject(turn);
  turn.worker->tells().Flush();  // messages of the destructor come before Terminated
  DropArguments();
  if (parent() != nullptr && services().events().Wanted<ActorStopped>()) {
    parent()->family().children.GiveNameBack(this);  // subscribers may reuse the name
    Publish<ActorStopped>(*this, turn);
  }
  turn.over = true;
  if (parent() == nullptr) {
    extras().root->failure_log.LogCounted();
    extras().root->hooks.on_stopped();
    return TurnResult::kStopped;
  }
  // Pairs with AwaitEnd() in death_watch.cc, which adds a watcher and then reads the state. This
  // thread stores kEnded and then looks for watchers. Both are sequentially consistent, so a new
  // watcher is notified here or finds the actor ended.
  state_.store(ActorState::kEnded, std::memory_order_seq_cst);
  Watchers* const watchers = extras().watchers.GetIfCreated();
  // End() comes before the watchers are notified, because they may reuse the name. After End() this
  // cell may be freed, so hold it if it is owned or was ever watched.
  ActorOwner* const owner = owned_ && parent()->parent() == nullptr ? extras().owner : nullptr;
  const auto held =
      CellPtr<ActorNode>::Share(watchers != nullptr || owner != nullptr ? this : nullptr);
  parent()->family().children.End(this);
  if (watchers != nullptr) watchers->Announce(*this);
  if (owner != nullptr) owner->OnEnded(std::move(unhandled));
  return TurnResult::kStopped;
}

TurnResult ActorCell::BeginRestart(Turn& turn, Duration pause, bool keep_object) {
  state_ = ActorState::kRestarting;
  failures().SetPause(pause);
  EndWork();
  if (!keep_object) DestroyObject(turn);
  // Creates the table of children if there is none, so that no child is added before Rebuild():
  // OnStop may want to spawn one.
  family().escalations.Forget();
  return StopChildren(Children::Stopping::kStarted) ? Rebuild(turn) : TurnResult::kContinue;
}

TurnResult ActorCell::Rebuild(Turn& turn) {
  SetScreened(false);
  RunOnStop(turn);
  EndWork();
  DestroyObject(turn);
  family().children.Reopen();
  return failures().BeginPause(turn) ? TurnResult::kContinue : Construct(turn);
}

// --- Failures ---------------------------------------------------------------------------------

void ActorCell::OnThrown(Turn& turn, const std::exception_ptr& thrown) {
  failures().Note(turn, absl::OkStatus(), thrown);
}

void ActorCell::OnReturnedError(Turn& turn, const Status& status) {
  if (!restart_limits().supervisor.policy().fail_on_returned_errors) return;
  failures().Note(turn, status, nullptr);  // AfterMessage() handles it
}

bool ActorCell::KeepsForRetry(Turn& turn, Envelope* envelope, const Status& why) {
  const int skip_after = restart_limits().supervisor.policy().skip_after;
  if (skip_after == 0) return false;
  const bool own_keeps = !in_state_ && actor_class().handlers->KeepsMessage(*envelope);
  if (!own_keeps && !HoldsTerminated(*envelope)) return false;
  if (++ExtraOf(*envelope).crashes >= skip_after) {
    services().dead_letters().Add(*envelope, DeadLetterReason::kPoison, Path(),
                                  std::string(why.message()));
    return false;
  }
  PushFront(Detach(turn, envelope));
  return true;
}

TurnResult ActorCell::FailWhenAlone(Turn& turn, const Status& why) {
  if (!DeferEnd(kFailedSignal)) return Fail(turn, why);
  failures().Defer(why);
  return TurnResult::kContinue;
}

TurnResult ActorCell::Fail(Turn& turn, const Status& why) {
  Failures& mine = failures();
  const Failure failure = mine.Take(why);
  Publish<ActorFailed>(*this, turn, why);
  const bool starts = state_ == ActorState::kStarting || state_ == ActorState::kRestarting;
  // A failed start leaves no object. So a resumption, by this actor's supervisor or after an
  // escalation, starts it anew.
  if (starts || StopRequested()) {
    EndWork();
    DestroyObject(turn);
  }
  // The actor was asked to stop while it ran. The signal is still set and takes precedence.
  if (StopRequested()) {
    LogFailureBeforeStop(*this, why, mine.TakeTrace());
    return TurnResult::kContinue;
  }
  const RestartLimits limits = restart_limits();
  after_message_ = true;  // the budget counts the messages between failures
  const Time now = Now(turn);
  if (state_ == ActorState::kStarting || mine.budget().starting()) {
    mine.budget().CountFailedStart(limits, now);
  }
  const Failures::Verdict verdict = mine.Judge(failure, limits, now, has_object_);
  LogVerdict(*this, why, verdict, now, mine.TakeTrace());
  PublishVerdict(*this, why, verdict, now);
  if (verdict.for_siblings) {
    parent()->family().children.PassOn(*this, limits.supervisor.policy().strategy,
                                       verdict.directive);
  }
  switch (verdict.directive) {
    case Directive::kResume:
      return Resume(turn);
    case Directive::kRestart:
      return BeginRestart(turn, verdict.pause, /*keep_object=*/false);
    case Directive::kEscalate:
      return Escalate(failure);
    case Directive::kStop:
      break;
  }
  return StopAfterFailure(turn, why, verdict.because);
}

TurnResult ActorCell::StopAfterFailure(Turn& turn, const Status& why, std::string_view because) {
  if (failures().budget().starting()) NoteStop(ActorOwner::StopCause::kFailedStart);
  failures().SetEndCause(
      absl::StrCat("it failed with ", why.ToString(), ", and ", std::string(because)));
  EndWork();
  DestroyObject(turn);
  return BeginStop(turn);
}

TurnResult ActorCell::Escalate(const Failure& failure) {
  state_ = ActorState::kEscalated;
  parent()->family().escalations.Add(CellPtr<ActorNode>::Share(this), failure);
  parent()->Signal(kEscalationSignal);
  ScreenAsks(*this);
  if (Family* have = family_if_any(); have != nullptr) have->escalations.Signal(kEscalationSignal);
  return TurnResult::kContinue;
}

TurnResult ActorCell::TakeEscalations(Turn& turn) {
  if (state_ == ActorState::kEscalated)
    FailUnanswerableAsks(*this);  // the parent has escalated, too
  Escalations& escalations = family().escalations;
  std::optional<Failure> failure = escalations.Take();
  if (stopping() || state_ == ActorState::kRestarting) {
    escalations.Forget();  // its children stop or restart with it anyway
    return TurnResult::kContinue;
  }
  // If this actor has escalated, too, its own parent decides for the children.
  if (!failure.has_value() || state_ == ActorState::kEscalated) return TurnResult::kContinue;
  const Status why = failure->status;
  if (parent() == nullptr) {
    extras().root->hooks.on_failed(why);
    return BeginStop(turn);
  }
  failures().Note(*std::move(failure));
  return Fail(turn, why);
}

TurnResult ActorCell::Resume(Turn& turn) {
  if (Family* have = family_if_any(); have != nullptr) {
    have->escalations.Signal(kResumeSignal);
    have->escalations.Forget();
  }
  if (!has_object_) {
    // It failed before its object existed, so there is nothing to resume.
    const StatusOr<Duration> pause = failures().budget().Next(restart_limits(), Now(turn));
    if (pause.ok()) return BeginRestart(turn, *pause, /*keep_object=*/false);
    const Status why = absl::FailedPreconditionError("its parent resumed it before it had started");
    const std::string because(pause.status().message());
    LogVerdict(*this, why, {.directive = Directive::kStop, .because = because}, Now(turn));
    return StopAfterFailure(turn, why, because);
  }
  if (state_ == ActorState::kEscalated) {
    state_ = ActorState::kRunning;
    SetScreened(false);
  }
  MakeExtras().passivation.RestartIdleTime();
  if (extras().to_be_suspended) ObeySuspension(turn);
  return TurnResult::kContinue;
}

Status ActorCell::Hopeless(const CallChain& askers) const {
  const Status cycle = EscalationCycle(*this, askers);
  return cycle.ok() ? ActorNode::Hopeless(askers) : cycle;
}

}  // namespace quern::internal
