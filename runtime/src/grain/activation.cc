#include "grain/activation.h"

#include <utility>

#include <absl/strings/cord.h>

#include "base/always_inline.h"
#include "cell/dead_letters.h"
#include "cell/message_loop.h"
#include "cell/refusals.h"
#include "grain/failure_text.h"
#include "grain/grain_host.h"
#include "grain/grain_lock.h"
#include "grain/handler_chain.h"
#include "grain/hazard_pointers.h"
#include "grain/trial.h"
#include "grain/unhandled_message.h"
#include "grain/wake_state.h"
#include "messaging/call_chain.h"
#include "messaging/envelope_extra.h"
#include "messaging/prefetch.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/internal/interrupted_tell.h"
#include "record/record.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

// Longer than a round trip between any two datacenters.
constexpr Duration kFirstMessageWait = std::chrono::seconds(2);

}  // namespace

Activation::Activation(ActivationOwner* owner, GrainServices* services, const GrainKind* kind,
                       GrainId id, const Epoch& epoch)
    : MailboxCell(services, Environment::NextCellId()),
      owner_(owner),
      kind_(kind),
      tenure_(*services, std::move(id), epoch),
      object_(*this),
      idleness_(kind->options.idle_timeout),
      store_turn_(*this, kind->PacerAt(epoch), kStoreSignal) {
  services->AddRef();
  const GrainOptions& options = kind_->options;
  if (options.mailbox_capacity != 0) {
    SetPolicyMailbox(PolicyMailbox::Make(BoundedMailbox(options.mailbox_capacity)).value());
  }
  SetScheduler(*kind_->scheduler);
  if (options.transactional) lock_ = std::make_unique<GrainLock>(*this, kLockSignal);
  if (options.reentrancy != Reentrancy::kOff || options.asks_in_flight_max != 0) {
    SetReentrancy(std::make_unique<ReentrancyState>(options.reentrancy, options.asks_in_flight_max,
                                                    kSignalsAtOnce, park_));
  }
}

Activation::~Activation() = default;

void Activation::Dispose() noexcept {
  GrainServices& its = services();
  delete this;
  its.Release();
}

MailboxExtras* Activation::mailbox_extras(bool make) {
  if (mailbox_extras_ == nullptr && make) mailbox_extras_ = std::make_unique<MailboxExtras>();
  return mailbox_extras_.get();
}

// Messages that were accepted for the previous activation do not count against this one's capacity.
// PushFront() ignores the capacity, so the messages are put in front one by one, the last one
// first.
void Activation::Begin(const std::vector<Envelope*>& first) {
  if (policy_mailbox() == nullptr) {
    for (Envelope* envelope : first) Offer(envelope);
  } else {
    for (size_t i = first.size(); i > 0; --i) {
      if (first[i - 1]->is_ask()) StampArrival(*this, *first[i - 1]);
      PushFront(first[i - 1]);
    }
    acceptance_.AcceptFirst(first.size());
  }
  Signal(kBeginSignal);
  Start();
}

std::optional<TellResult> Activation::Offer(Envelope* envelope) {
  if (!acceptance_.Enter()) return std::nullopt;
  if (envelope->is_ask()) StampArrival(*this, *envelope);
  const size_t message = HandlerIndex(*kind_->type.handlers, *envelope);
  const TellResult result = Post(envelope);
  if (result != TellResult::kAccepted && message != kind_->type.handlers->count) {
    kind_->calls->Refuse(message);
  }
  acceptance_.Leave(result == TellResult::kAccepted);
  return result;
}

bool Activation::Admit(Envelope* envelope) {
  const CallChain* chain = envelope->is_ask() ? envelope->ask().chain : nullptr;
  if (chain != nullptr && chain->Contains(*this)) return false;
  if (!acceptance_.Accept(1)) return false;
  if (envelope->is_ask()) StampArrival(*this, *envelope);
  Put(envelope);
  return true;
}

bool Activation::AdmitChain(MailboxNode* first, MailboxNode* last) {
  uint64_t messages = 1;
  for (const MailboxNode* node = first; node != last; ++messages) {
    node = node->next.load(std::memory_order_relaxed);
  }
  if (!acceptance_.Accept(messages)) return false;
  PostChain(first, last);
  return true;
}

void Activation::RequestEnd(Status why, Deactivation::Cause cause) {
  deactivation_.Request(std::move(why), cause);
  const bool cancels = cause == Deactivation::Cause::kSystemStop && acceptance_.met_stop();
  const bool fenced = lock_ != nullptr && !MayServe();
  Signal(kEndSignal | (cancels ? kStopSignal : 0) | (fenced ? kFencedSignal : 0));
}

void Activation::LoseStateSoon(Status why) {
  deactivation_.Request(std::move(why), Deactivation::Cause::kFailure);
  Signal(kLostSignal);
}

void Activation::EndSoon() {
  // With this call, a handler that fails returns to the stored state.
  const auto drop_changes = [this](const HandlerEnd& end) {
    if (end.failed && object_.record() != nullptr) object_.record()->unsaved().Spoil();
    return absl::OkStatus();
  };
  if (OnOwnTurn()) AtHandlerEnd(this, drop_changes);
  if (!OnOwnTurn() || state() != ActivationState::kActivating) return RequestEnd(absl::OkStatus());
  deactivation_.AwaitFirstMessage();
  idleness_.SetTimeout(kFirstMessageWait);
}

void Activation::RequestStop() {
  RequestEnd(WithReason(absl::CancelledError("the grain was asked to stop"), Reason::kCancelled));
  Signal(kStopSignal);  // cancels a suspended handler
}

ActivationEnd Activation::Abandon() {
  tenure_.Abandon();
  acceptance_.Close();
  return {.why = FencedError(Path()), .was_active = tenure_.was_active()};
}

GrainInfo Activation::Info() const {
  GrainInfo info = tenure_.Info(idleness_.last_active());
  info.messages = acceptance_.waiting();
  return info;
}

void Activation::FillSender(SenderStamp* stamp) const {
  stamp->grain = grain_id();
  stamp->epoch = epoch();
  stamp->actor_id = Cell::id();
}

// A grain that deactivates hands its messages to the next activation, which can answer them.
Status Activation::Hopeless(const CallChain& askers) const {
  if (state() != ActivationState::kActivating) return absl::OkStatus();
  return MailboxCell::Hopeless(askers);
}

ActorTimers* Activation::Timers(bool make) {
  if (make && state() == ActivationState::kDeactivating) return nullptr;
  return object_.Timers(make);
}

void Activation::SetIdleTimeout(Duration timeout) {
  if (timeout <= Duration::zero()) return EndSoon();
  idleness_.SetTimeout(timeout);
  if (!OnOwnTurn() || state() != ActivationState::kActive) return;
  Worker& worker = *CurrentTurn()->worker;
  worker.ReadClock();
  idleness_.Watch(worker, *this, kIdleSignal);
}

void Activation::TakeBack(const std::vector<Envelope*>& messages) {
  for (size_t i = messages.size(); i > 0; --i) PushFront(messages[i - 1]);
}

void Activation::PrefetchOwnMemory() const {
  PrefetchLines(this, sizeof *this);
  PrefetchTurn();
}

void Activation::PrefetchWork() const {
  constexpr size_t kObjectBytes = 128;
  MailboxCell::PrefetchWork();
  if (const void* const grain = object_.self()) PrefetchLines(grain, kObjectBytes);
}

void Activation::RunTurn(Worker& worker) { TurnOf(*this, worker); }

MailboxCell::TurnEnd Activation::RunMessages(Turn& turn, int clock_mask) {
  return MessageLoop(*this, turn, clock_mask);
}

TurnResult Activation::OnSignals(Turn& turn, uint32_t bits) {
  const bool waited = store_turn_.Resume();
  if (state() == ActivationState::kActivating) {
    const bool may_wait = (bits & ~(kBeginSignal | kStoreSignal)) == 0;
    if (Activate(turn, may_wait) == TurnResult::kStopped) return TurnResult::kStopped;
  }
  if ((bits & kLostSignal) != 0) object_.LoseState(deactivation_.why());
  if (IsLocked()) {
    // A lock must not keep an activation that has lost its grain, because its node may serve again later.
    const bool has_lost = (bits & (kStopSignal | kFencedSignal)) != 0 || !MayServe();
    has_lost ? lock_->Break() : lock_->OnSignal(turn.worker->ReadClock());
    if (!object_.state_lost().ok()) return EndAlone(turn, object_.state_lost());
  }
  if (IsLocked()) {
    lock_->Defer(bits & (kEndSignal | kMoveSignal));
    bits &= kTimerSignal;
  }
  if ((bits & (kSaveFailedSignal | kLostSignal)) != 0)
    return EndAlone(turn, object_.AwaitHeldSaves());
  if ((bits & (kEndSignal | kStopSignal)) != 0) return EndOnRequest(turn);
  if ((bits & kTimerSignal) != 0) {
    if (Status told = FireTimers(turn); !told.ok()) {
      LogFailure(*this, told);
      return EndAlone(turn, std::move(told));
    }
  }
  if ((bits & kMoveSignal) != 0) {
    wants_to_move_ = true;
    if (!deactivation_.begun() && IsQuiet(turn.worker->now())) {
      return End(turn, absl::UnavailableError(Path() + " moves to another node"));
    }
  }
  if ((bits & kIdleSignal) == 0) return TurnResult::kContinue;
  // The timer may have fired on another worker, whose last reading of the clock is later than this one's.
  const Time now = turn.worker->ReadClock();
  const ActorTimers* const timers = object_.Timers(/*make=*/false);
  const bool awaits_tick =
      kind_->options.ticks_keep_active && timers != nullptr && timers->HasSingleTickAhead(now);
  // In a cluster, the message that has caused the activation follows it, and would otherwise have to cause another.
  const Duration first_wait = epoch().view_version != 0 ? kFirstMessageWait : Duration::zero();
  const bool idle = !waited && !awaits_tick && idleness_.IsIdle(now, first_wait);
  const bool shed = !idle && !waited && Shedder::Ends(*this, turn, now);
  if (!store_turn_.MayEnd(idle || shed, kIdleSignal)) return TurnResult::kContinue;
  if (shed) services().grain_host().memory().NoteShed();
  return End(turn, Status());
}

TurnResult Activation::Activate(Turn& turn, bool may_wait) {
  MemoryBound& memory = services().grain_host().memory();
  const auto room = may_wait ? memory.Admit(*this, turn) : StoreTurn::Verdict::kBegin;
  if (room == StoreTurn::Verdict::kWait) return TurnResult::kContinue;
  if (room == StoreTurn::Verdict::kGiveWay)
    return End(turn, memory.gate().Refusal(grain_id()), /*gives_way=*/true);
  const auto verdict = may_wait ? store_turn_.BeforeActivation(turn) : StoreTurn::Verdict::kBegin;
  if (verdict == StoreTurn::Verdict::kWait) return TurnResult::kContinue;
  if (verdict == StoreTurn::Verdict::kGiveWay) {
    return End(turn, store_turn_.pacer().Refusal("activate " + Path()), /*gives_way=*/true);
  }
  const Time began = turn.worker->now();
  const uint64_t answers = services().store_counts().succeeded();
  if (const Status activated = object_.Activate(turn); !activated.ok()) {
    // A store that has answered others during the timeout is only slow, so the messages try again.
    const bool is_slow = ReasonOf(activated) == Reason::kStorageUnavailable && !object_.refused() &&
                         services().clock().Now() - began >= kind_->options.state_timeout &&
                         services().store_counts().succeeded() != answers;
    return End(turn, Tried("activate " + Path(), activated), /*gives_way=*/is_slow);
  }
  idleness_.Watch(*turn.worker, *this, kIdleSignal);
  store_turn_.OnActivated(turn.worker->now());
  tenure_.NoteActive(idleness_.last_active());
  AdoptGuard(services().grain_host().kept_guards().Take(grain_id(), turn.worker->now()));
  owner_->OnActivated(*this);
  return TurnResult::kContinue;
}

// If the mailbox has a capacity, messages that were set aside still count against it.
QUERN_ALWAYS_INLINE bool Activation::Accepting() const {
  if (!object_.state_lost().ok() || store_turn_.waits()) return false;
  if (!deactivation_.sets_aside()) [[likely]]
    return true;
  const size_t capacity = kind_->options.mailbox_capacity;
  return capacity == 0 || reentrancy()->aside().size() < capacity;
}

inline bool Activation::IsLocked() const { return lock_ != nullptr && lock_->is_held(); }

QUERN_ALWAYS_INLINE void Activation::NoteHandlerEnd(Turn& turn, const Envelope* envelope,
                                                    bool is_programs, bool has_thrown) {
  const bool failed = std::exchange(turn.failed, false);
  Record* const record = object_.record();
  if (record == nullptr || record->host() == nullptr) return;
  if (is_programs) record->NoteHandlerEnd(failed);
  if (has_thrown) record->unsaved().Spoil();
  if (object_.has_maps()) record->parts().OnHandlerEnd(envelope);
}

TurnResult Activation::WhileLocked(Turn& turn, Envelope* envelope) {
  if (lock_->SetsAside(turn, envelope)) return TurnResult::kContinue;
  if (envelope->is_ask() && !MayServe()) {
    Reject(turn, envelope, /*fenced=*/true);
    return TurnResult::kContinue;
  }
  turn.output = &object_.output();
  const Failed why = RunCounted(turn, envelope, GrainLock::HandlerOf(*envelope), {}, true);
  NoteHandlerEnd(turn, envelope, /*is_programs=*/true, /*has_thrown=*/why != nullptr);
  turn.output = nullptr;
  if (why != nullptr) object_.LoseState(*why);
  return object_.state_lost().ok() ? TurnResult::kContinue : EndAlone(turn, object_.state_lost());
}

TurnResult Activation::OnMessage(Turn& turn, Envelope* envelope) {
  if (IsLocked()) [[unlikely]]
    return WhileLocked(turn, envelope);
  const bool tick = IsTick(*envelope);
  if (deactivation_.begun()) [[unlikely]] {
    if (const std::optional<TurnResult> done = WhileEnding(turn, envelope, tick)) return *done;
  }
  const HandlerTable& table = *kind_->type.handlers;
  const size_t message = HandlerIndex(table, *envelope);
  const bool for_state = message == table.count;
  const Thunk thunk = for_state ? WakeStateHandler(*envelope) : table.thunks[message];
  if (const bool fenced = !MayServe(); fenced || thunk == nullptr) [[unlikely]] {
    Reject(turn, envelope, fenced);
    return TurnResult::kContinue;
  }
  if (store_turn_.paces_messages() && !deactivation_.begun() &&
      !store_turn_.MayHandle(turn, *envelope, message,
                             kind_->store_users.load(std::memory_order_relaxed))) {
    PushFront(Detach(turn, envelope));
    return TurnResult::kContinue;
  }
  turn.output = &object_.output();
  Failed why;
  if (tick || for_state) [[unlikely]] {
    why = RunCounted(turn, envelope, thunk, CountedCall(), for_state);
  } else if (const bool is_due =
                 kind_->calls->Begin(static_cast<size_t>(turn.worker->index()), message);
             is_due || envelope->is_ask() || IsFiltered(*kind_, *envelope)) {
    why = RunCounted(turn, envelope, thunk, CountedCall(*this, message, *envelope, is_due), false);
  } else {
    why = RunMessage(turn, envelope, thunk, object_.self());
    if (why != nullptr) {
      turn.failed = true;
      kind_->calls->Fail(message);
    }
    EndHandler(turn);
    acceptance_.NoteHandled();
  }
  NoteHandlerEnd(turn, envelope, /*is_programs=*/!for_state, /*has_thrown=*/why != nullptr);
  const OutputGate* const gate = output_gate();
  if (gate != nullptr && gate->held() >= kHeldOutputsMax) (void)object_.AwaitHeldSaves();
  turn.output = nullptr;
  if (!tick || kind_->options.ticks_keep_active) idleness_.NoteMessage(turn.worker->now());
  if (why != nullptr) LogFailure(*this, *why);
  if (!object_.state_lost().ok()) return EndAlone(turn, object_.state_lost());
  return why != nullptr ? EndAlone(turn, *why) : TurnResult::kContinue;
}

void Activation::Reject(Turn& turn, Envelope* envelope, bool fenced) {
  const bool tick = IsTick(*envelope);
  if (fenced && tick) {  // the lease may return, and the grain would wait for this tick for ever
    object_.Timers(/*make=*/true)->Postpone(turn, Detach(turn, envelope));
    if (kind_->options.ticks_keep_active) idleness_.NoteMessage(turn.worker->now());
  } else if (fenced) {
    CountRefused(*envelope);
    Refuse(*this, envelope, DeadLetterReason::kUnreachable, FencedError(Path()));
  } else {
    Refuse(*this, envelope, DeadLetterReason::kUnhandled, kind_->NoHandlerFor(*envelope));
  }
  if (!tick) acceptance_.NoteHandled();
}

[[gnu::noinline]] MailboxCell::Failed Activation::RunCounted(Turn& turn, Envelope* envelope,
                                                             Thunk thunk, CountedCall call,
                                                             bool for_state) {
  if (object_.trials_left() != 0 && !for_state && IsRepeatedAfterCrash(*envelope)) [[unlikely]]
    return RunAsTrial(turn, envelope, thunk, call);
  const auto run = [&](CountedCall& first) { return RunWrapped(turn, envelope, first); };
  return HandlerChain(*this, thunk, call, for_state).Run(turn, *envelope, run);
}

// The lease may end while the trial is being stored.
[[gnu::cold]] MailboxCell::Failed Activation::RunAsTrial(Turn& turn, Envelope* envelope,
                                                         Thunk thunk, const CountedCall& call) {
  const uint8_t left = std::exchange(object_.trials_left(), 0);
  const auto trial = Trial::Begin(*this, turn, envelope->signature->message_name);
  Failed why;
  if (MayServe()) {
    why = RunCounted(turn, envelope, thunk, call, /*for_state=*/false);
  } else {
    Reject(turn, envelope, /*fenced=*/true);
  }
  if (trial != nullptr) trial->End();
  object_.trials_left() = left - 1;
  return why;
}

MailboxCell::Failed Activation::RunWrapped(Turn& turn, Envelope* envelope, CountedCall& call) {
  return RunMessage(turn, envelope, &CountedCall::Run, &call);
}

void Activation::CountRefused(const Envelope& envelope) const {
  const size_t message = HandlerIndex(*kind_->type.handlers, envelope);
  if (message != kind_->type.handlers->count) kind_->calls->Refuse(message);
}

void Activation::OnReturnedError(Turn& turn, const Status& status) {
  if (turn.envelope == nullptr || IsTick(*turn.envelope)) return;
  if ((!object_.state_lost().ok() || ReasonOf(status) == Reason::kStorageUnavailable) &&
      !IsHousekeeping(turn.envelope->signature->message_name)) {
    services().events().Publish(InterruptedTell{});
  }
  const size_t message = HandlerIndex(*kind_->type.handlers, *turn.envelope);
  if (message != kind_->type.handlers->count) kind_->calls->Fail(message);
}

void Activation::OnTurnEnd(Turn& turn) {
  if (store_turn_.paces_messages()) store_turn_.OnTurnEnd();
  if (IsLocked()) return;
  if (deactivation_.drains() && !DeferUntilAlone(kEndSignal)) Signal(kEndSignal);
  if (wants_to_move_ && !deactivation_.begun() && IsQuiet(turn.worker->now())) Signal(kMoveSignal);
  if (idleness_.ran_message()) idleness_.EndTurn(turn.worker->ReadClock());
}

std::optional<TurnResult> Activation::WhileEnding(Turn& turn, Envelope* envelope, bool tick) {
  if (deactivation_.awaits_first_message()) {
    if (!tick) {
      deactivation_.NoteFirstMessage();
      RequestEnd(absl::OkStatus());
    }
    return std::nullopt;
  }
  using Fate = Deactivation::Fate;
  Fate fate = Fate::kHandle;
  if (!deactivation_.drains()) {
    const CallChain* chain = envelope->is_ask() ? envelope->ask().chain : nullptr;
    fate = deactivation_.FateWhileAwaiting(chain != nullptr && chain->LeadsThrough(*this));
  } else if (tick) {
    DropEnvelope(envelope, absl::OkStatus());
    return TurnResult::kContinue;
  } else {
    fate = deactivation_.FateWhileDraining(acceptance_, /*alone=*/!HasAwayTurns());
  }
  switch (fate) {
    case Fate::kHandle:
      return std::nullopt;
    case Fate::kRefuse:
      CountRefused(*envelope);
      RefuseStopped(*this, envelope);
      acceptance_.NoteHandled();
      break;
    case Fate::kSetAside:
      DeferUntilAlone(kEndSignal);
      reentrancy()->aside().push_back(Detach(turn, envelope));
      break;
    case Fate::kLetIn: {
      std::vector<Envelope*> first = reentrancy()->TakeAsideFrom(SenderIdOf(*envelope));
      first.push_back(Detach(turn, envelope));
      deactivation_.LetIn(first.size());
      for (size_t i = first.size(); i > 0; --i) PushFront(first[i - 1]);
      break;
    }
    case Fate::kEnd:
      PushFront(Detach(turn, envelope));
      return EndOnRequest(turn);
  }
  return TurnResult::kContinue;
}

TurnResult Activation::EndOnRequest(Turn& turn) {
  if (DeferUntilAlone(kEndSignal)) {
    deactivation_.AwaitHandlers();
    return TurnResult::kContinue;
  }
  // Messages that were set aside belong to the next activation, and so must all later ones.
  const bool set_aside = reentrant() && !reentrancy()->aside().empty();
  if (!set_aside && deactivation_.Drain(acceptance_) && !messages().empty()) {
    turn.cancelled = false;
    return TurnResult::kContinue;
  }
  return End(turn, deactivation_.why());
}

TurnResult Activation::EndAlone(Turn& turn, Status why) {
  if (!HasAwayTurns()) return End(turn, std::move(why));
  deactivation_.Request(std::move(why), Deactivation::Cause::kFailure);
  DeferEnd(kEndSignal);
  return TurnResult::kContinue;
}

// The order matters: stop accepting messages, end the grain, then hand back its remaining messages.
TurnResult Activation::End(Turn& turn, Status why, bool gives_way) {
  if (lock_ != nullptr) lock_->Break();
  ActivationEnd end{.why = std::move(why), .was_active = tenure_.was_active()};
  tenure_.NoteEnding();
  acceptance_.Close();
  services().grain_host().hazard_pointers().AwaitNone(this);
  idleness_.StopWatching();
  turn.cancellable = false;  // so that OnDeactivate can still ask and save
  if (end.was_active) object_.Deactivate(turn, &end.why);
  object_.Destroy();
  store_turn_.Cancel();
  if (!gives_way) tenure_.NoteEnded(end.why);
  end.refused_by_grain = object_.refused();
  end.gave_way = gives_way;
  if (OverloadGuardPtr guard = ReleaseGuard(*turn.worker)) {
    services().grain_host().kept_guards().Put(grain_id(), std::move(guard), turn.worker->now());
  }
  CellPtr<GrainProxyCell> proxy;
  Close(turn, [&](Envelope* envelope) {
    // A tick belongs to this activation only. Routing it again would reactivate the grain.
    if (IsTick(*envelope)) {
      DropEnvelope(envelope, absl::OkStatus());
    } else if (gives_way && envelope->is_ask() && envelope->ask_state != 0) {
      CountRefused(*envelope);
      DropEnvelope(envelope, end.why);
    } else if (LabelUnhandled(*this, envelope, proxy)) {
      if (!end.was_active && !gives_way && !StopRequested()) CountRefused(*envelope);
      end.unhandled.push_back(envelope);
    }
  });
  turn.over = true;
  owner_->OnEnded(*this, std::move(end));
  return TurnResult::kStopped;
}

}  // namespace quern::internal
