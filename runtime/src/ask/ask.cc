// Implements Ref::Tell() and Ref::Ask(), once a template has put the message into an envelope.

#include <absl/strings/str_cat.h>

#include "ask/answer_wait.h"
#include "base/always_inline.h"
#include "cell/dead_letters.h"
#include "cell/held_message.h"
#include "memory/thread_blocks.h"
#include "messaging/envelope_extra.h"
#include "messaging/handler_ending.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/interrupted_tell.h"
#include "quern/runtime/internal/message_source.h"
#include "quern/runtime/limits.h"
#include "scheduler/adaptive_spin.h"
#include "scheduler/admission.h"
#include "scheduler/offload_pool.h"
#include "scheduler/own_thread.h"
#include "scheduler/thread_headers.h"
#include "scheduler/worker.h"
#include "trace/message_spans.h"
#include "trace/tracer.h"

namespace quern::internal {
namespace {

// Wakes a waiter when the reply is in its slot.
class WaiterCompletion final : public Completion {
 public:
  // The reply to `envelope` goes to `slot`. `asker` is null on a plain thread.
  WaiterCompletion(CellServices& services, Envelope* envelope, void* slot, const MailboxCell* asker,
                   const AnswerWait& wait)
      : waiter_(&services), asker_(asker), wait_(wait) {
    envelope->ask().slot = slot;
    envelope->ask().completion = this;
  }
  void Done() override { waiter_.Wake(); }
  bool ReadsCauses() const override { return asker_ != nullptr && asker_->ReadsCauses(); }
  bool MarksHandlerErrors() const override { return wait_.marks_handler_errors; }
  Waiter& waiter() { return waiter_; }

 private:
  Waiter waiter_;
  const MailboxCell* const asker_;
  const AnswerWait& wait_;
};

// Returns the chain that the handlers of nested asks see: this turn's actor, and the askers that
// wait for it.
CallChain& InnerChain(Turn& turn, bool open) {
  if (turn.inner_chain != nullptr && turn.inner_chain->open() != open) {
    CallChain::Release(std::exchange(turn.inner_chain, nullptr));
  }
  if (turn.inner_chain == nullptr) {
    turn.inner_chain = CallChain::Local(turn.cell, AskersOf(turn), open);
  }
  return *turn.inner_chain;
}

[[gnu::cold]] Status ChainTooLong(const Cell& target) {
  return absl::ResourceExhaustedError(absl::StrCat("ask ", target.Path(), ": the call chain has ",
                                                   kCallChainMax,
                                                   " asks that wait for one another, the maximum"));
}

// Adds the call chain to an ask from a handler, and counts it among the asks in flight.
Status AddAsker(Turn& turn, const Cell& target, Envelope* envelope, bool open) {
  if (turn.piped) return absl::OkStatus();  // a pipe does not block its actor
  CallChain& chain = InnerChain(turn, open);
  if (chain.depth() > kCallChainMax) return ChainTooLong(target);
  chain.AddRef();
  envelope->ask().chain = &chain;
  return TakeAskSlot(turn, target);
}

// Like AddAsker(), for an ask from a function that a handler has offloaded and waits for.
[[gnu::cold]] Status AddOffloader(const Turn& offloader, const Cell& target, Envelope* envelope) {
  if (offloader.piped) return absl::OkStatus();
  CallChain* chain = CallChain::Local(offloader.cell, AskersOf(offloader), /*open=*/false);
  envelope->ask().chain = chain;  // passes on the reference
  return chain->depth() > kCallChainMax ? ChainTooLong(target) : absl::OkStatus();
}

// Gives up after a timeout or a stop. Returns true if a reply was written in the meantime.
[[gnu::cold]] bool GiveUp(Turn* turn, Envelope* envelope, Waiter& waiter, const AnswerWait& wait,
                          Waiter::Outcome outcome, Status* status) {
  const Time deadline = envelope->ask().deadline;
  const bool timed_out = outcome == Waiter::Outcome::kTimedOut;
  const TimeoutCause cause = CauseOf(wait);
  Status why = timed_out ? TimeoutError(turn, wait, deadline) : CancelledError(turn, *wait.target);
  if (GiveUpAsk(envelope, wait.target->services())) {
    if (timed_out) wait.target->services().asks().TimedOut(cause);
    *status = std::move(why);
    return false;
  }
  waiter.Wait();  // the replier has claimed the slot: wait until it has written
  return true;
}

// Waits for the reply. Returns false if none came in time.
QUERN_ALWAYS_INLINE bool AwaitAnswer(Turn* turn, Envelope* envelope, Waiter& waiter,
                                     const AnswerWait& wait, Status* status) {
  const Waiter::Outcome outcome = WaitForAnswer(turn, waiter, envelope->ask().deadline, wait);
  return outcome == Waiter::Outcome::kWoken ||
         GiveUp(turn, envelope, waiter, wait, outcome, status);
}

QUERN_ALWAYS_INLINE bool SendFromHandler(Turn& turn, Envelope* envelope, void* slot,
                                         const AnswerWait& wait, Status* status) {
  Cell& cell = *wait.target;
  WaiterCompletion completion(cell.services(), envelope, slot, turn.cell, wait);
  PostOrHold(&turn, cell, envelope);
  // An asker further up the chain may have begun to await its own ask after Post() checked for
  // cycles. Check again, now that the message is visible to that asker.
  if (turn.inner_chain != nullptr && turn.inner_chain->has_links() &&
      turn.inner_chain->Contains(cell) && GiveUpAsk(envelope, cell.services())) {
    *status = CycleError(*turn.inner_chain, cell.Path());
    return false;
  }
  if (!AwaitAnswer(&turn, envelope, completion.waiter(), wait, status)) return false;
  ReleaseAsker(envelope);
  return true;
}

// Like the second check in SendFromHandler(), for an ask from an offloaded function. Releases the
// chain. Returns true if the ask was given up.
[[gnu::cold]] bool GiveUpCycle(CallChain* chain, Envelope* envelope, const Cell& target,
                               Status* status) {
  const bool cycle =
      chain->has_links() && chain->Contains(target) && GiveUpAsk(envelope, target.services());
  if (cycle) *status = CycleError(*chain, target.Path());
  CallChain::Release(chain);
  return cycle;
}

// Sends an ask from a plain thread. The system counts it, because no worker does.
bool SendFromThread(Envelope* envelope, void* slot, const AnswerWait& wait, Status* status) {
  CellServices& services = wait.target->services();
  services.asks().Begun();
  WaiterCompletion completion(services, envelope, slot, nullptr, wait);
  AdaptiveSpin spin(services.scheduler());
  CallChain* const chain = envelope->ask().chain;  // null unless the function was offloaded
  if (chain != nullptr) chain->AddRef();
  wait.target->Post(envelope);
  const bool cycle = chain != nullptr && GiveUpCycle(chain, envelope, *wait.target, status);
  bool answered =
      !cycle && spin.Until([&completion] { return completion.waiter().woken_thread(); });
  if (!answered && !cycle) {
    // A handler called exit(), and a static destructor asks: no actor can answer any more.
    if (services.exited() && OwnThread::EndsProcess()) envelope->ask().deadline = wait.since;
    answered = AwaitAnswer(nullptr, envelope, completion.waiter(), wait, status);
    spin.Waited(services.clock().Now() - wait.since);
  }
  if (answered) ReleaseAsker(envelope);
  services.asks().Ended();
  ThreadBlocks::Refill(services.scheduler().depot());
  return answered;
}

// Like SendFromThread(), while a tracer runs: the ask may begin a trace.
[[gnu::noinline]] bool SendTraced(Envelope* envelope, void* slot, const AnswerWait& wait,
                                  Status* status) {
  const auto span = BeginTrace(wait.target->services(), *wait.target, *envelope);
  const bool answered = SendFromThread(envelope, slot, wait, status);
  if (span != nullptr) span->SetStatus(answered ? StatusInSlot(slot) : *status);
  return answered;
}

// Posts a tell of a plain thread while a tracer runs: the tell may begin a trace.
[[gnu::noinline]] TellResult PostTraced(Cell* cell, Envelope* envelope) {
  const auto span = BeginTrace(cell->services(), *cell, *envelope);
  const TellResult result = cell->Post(envelope);
  if (span != nullptr && result != TellResult::kAccepted) {
    span->SetStatus(
        absl::UnavailableError("the tell was refused: " + std::string(TellResultName(result))));
  }
  return result;
}

// Sends a tell from a worker outside of a turn, or to an empty Ref.
[[gnu::noinline]] TellResult PostRareTell(Cell* cell, Envelope* envelope) {
  if (cell != nullptr) return cell->Post(envelope);
  DropEnvelope(envelope, absl::NotFoundError("tell: the Ref is empty"));
  return TellResult::kStopped;
}

// Returns false if the tell must not be sent, and has become a dead letter.
bool DeriveKeyOfTell(const Turn& turn, Cell& cell, Envelope* envelope) {
  const Status derived = DeriveKey(&turn, cell, *envelope);
  if (derived.ok()) return true;
  cell.services().dead_letters().Add(*envelope, DeadLetterReason::kFailed, cell.Path(),
                                     std::string(derived.message()));
  DropEnvelope(envelope, derived);
  return false;
}

[[gnu::noinline]] TellResult TellFromThread(Cell* cell, Envelope* envelope) {
  if (cell == nullptr) return PostRareTell(cell, envelope);
  const CellServices& services = cell->services();
  if (services.foreign()) [[unlikely]] {
    services.logger().Log(LogLevel::kError, "a tell was refused",
                          {{"target", cell->Path()}, {"why", services.ForeignError().ToString()}});
    DropEnvelope(envelope, services.ForeignError());
    return TellResult::kStopped;
  }
  if (services.forked()) [[unlikely]] {  // a forked child has no workers
    DropEnvelope(envelope, services.Refused(absl::OkStatus()));
    return TellResult::kStopped;
  }
  if (const Headers* headers = ThreadHeaders::Get(); headers != nullptr) {
    SetHeaders(*envelope, *headers);
  }
  if (const Turn* offloader = OffloadingTurn(); offloader != nullptr) {
    offloader->effects.NoteAction();
    if (!DeriveKeyOfTell(*offloader, *cell, envelope)) return TellResult::kUnreachable;
  }
  const TellResult result = Tracer::AnyRuns() ? PostTraced(cell, envelope) : cell->Post(envelope);
  ThreadBlocks::Refill(services.scheduler().depot());
  return result;
}

// A function of its own, so that other tells do not save the registers that this one needs.
[[gnu::noinline]] TellResult TellWithHeadersOrGate(const Turn& turn, Cell* cell,
                                                   Envelope* envelope) {
  SetHeaders(*envelope, turn.headers);
  turn.keys == nullptr ? turn.effects.NoteAction() : turn.effects.NoteStart();
  if (turn.keys != nullptr && !DeriveKeyOfTell(turn, *cell, envelope))
    return TellResult::kUnreachable;
  OutputGate* const gate = ClosedGateOf(&turn);
  if (gate == nullptr) return turn.worker->tells().Tell(cell, envelope);
  HoldMessage(*gate, *cell, envelope);
  return TellResult::kAccepted;
}

[[gnu::cold]] bool AskUninterrupted(Cell* cell, Envelope* envelope, void* slot, AskOptions options,
                                    Status* status) {
  const Uninterrupted guard;
  options.uninterruptible = false;
  return AskAndWait(cell, envelope, slot, options, status);
}

}  // namespace

TellResult PostTell(Cell* cell, Envelope* envelope) {
  Worker* worker = Worker::Current();
  if (worker == nullptr) [[unlikely]] {
    return TellFromThread(cell, envelope);
  }
  const auto* turn = static_cast<const Turn*>(worker->turn());  // CurrentTurn() would be a call
  if (turn == nullptr || cell == nullptr) [[unlikely]] {
    return PostRareTell(cell, envelope);
  }
  envelope->sender_id = turn->cell_id;
  // Only a grain has an output, so an actor does not look for keys.
  if (!turn->headers.empty() ||
      (turn->output != nullptr && (turn->keys != nullptr || ClosedGateOf(turn) != nullptr)))
      [[unlikely]] {
    return TellWithHeadersOrGate(*turn, cell, envelope);
  }
  turn->effects.NoteAction();
  return worker->tells().Tell(cell, envelope);
}

bool AskAndWait(Cell* cell, Envelope* envelope, void* slot, const AskOptions& options,
                Status* status) {
  if (options.uninterruptible) [[unlikely]] {
    return AskUninterrupted(cell, envelope, slot, options, status);
  }
  // Every path that returns before the envelope is posted must also release the asker's side.
  auto refuse = [&](Status why) {
    RefuseAsk(envelope);
    *status = std::move(why);
    return false;
  };
  if (cell == nullptr) return refuse(absl::NotFoundError("ask: the Ref is empty"));
  Turn* turn = CurrentTurn();
  AnswerWait wait{.target = cell,
                  .signature = envelope->signature,
                  .asked = envelope,
                  .marks_handler_errors = options.mark_handler_errors};
  Status ready = PrepareAsk(turn, *cell, envelope, options.timeout, &wait.since);
  if (options.max_age != Duration::zero() && ready.ok()) [[unlikely]]
    ready = AllowAge(*cell, *envelope, options.max_age);
  if (ready.ok() && turn != nullptr && turn->worker->runners().crowded()) [[unlikely]] {
    Admission& admission = turn->worker->admission();
    if (!admission.MakeSpare()) ready = admission.NoFiberLeft();
  }
  if (ready.ok() && turn != nullptr) {
    const StatusOr<bool> open = IsOpen(turn, options.reentrancy);
    wait.open = open.ok() && *open;
    ready = open.ok() ? AddAsker(*turn, *cell, envelope, *open) : open.status();
  } else if (const Turn* offloader = OffloadingTurn(); ready.ok() && offloader != nullptr) {
    ready = AddOffloader(*offloader, *cell, envelope);
  }
  if (!ready.ok()) {
    if (turn != nullptr && turn->cancelled && turn->cancellable) Waiter::NoteRefused(*turn);
    NoteFailedAsk(ready);
    NoteOrigin(turn, ready, /*is_of_last_call=*/false, /*keeps_origin=*/true);
    if (turn != nullptr && turn->keys != nullptr) turn->keys->OnFailedAsk(ready);
    return refuse(std::move(ready));
  }
  if (turn == nullptr) {
    const bool answered = Tracer::AnyRuns() ? SendTraced(envelope, slot, wait, status)
                                            : SendFromThread(envelope, slot, wait, status);
    if (const Turn* offloader = OffloadingTurn(); offloader != nullptr) {
      offloader->effects.NoteResult(answered ? StatusInSlot(slot) : *status);
    }
    return answered;
  }
  WorkerCounts& counts = turn->worker->counts();
  counts.AskBegun();
  if (turn->keys != nullptr) [[unlikely]]
    wait.marks_handler_errors |= turn->keys->WantsOrigins();
  const bool answered = SendFromHandler(*turn, envelope, slot, wait, status);
  counts.AskEnded();
  const Status& result = answered ? StatusInSlot(slot) : *status;
  if (turn->keys != nullptr) [[unlikely]]
    NoteOrigin(turn, result, /*is_of_last_call=*/true,
               options.mark_handler_errors || !WantsOrigins(turn));
  NoteAskResult(*turn, result);
  if (!turn->piped) {
    if (ReentrancyState* counted = turn->cell->reentrancy(); counted != nullptr)
      counted->LeaveSlot();
  }
  return answered;
}

void NoteHandlerError(const Status& status) {
  const Turn* const turn = CurrentTurn();
  if (turn != nullptr && turn->disposition == Disposition::kFinish) turn->NoteFailure(status);
}

// Returns true if the error only says that the system's stop has reached another actor or grain
// first.
bool IsCausedByTheStop(const CellServices& services, const Status& status) {
  return services.stopping() && HasCause(status, ErrorCause::kStopped);
}

void ReportFailedTell(const Envelope& envelope, const Status& status) {
  Turn* turn = CurrentTurn();
  if (turn == nullptr || turn->disposition != Disposition::kFinish)
    return;  // the message was stashed, forwarded or declared unhandled
  turn->NoteFailure(status);
  if (envelope.signature == nullptr) {  // the message of a MessageSource, which takes the error
    *static_cast<Placeholder*>(turn->envelope->message())->returned = status;
    return;
  }
  FailHandlerSpan(*turn, status);
  turn->failed = true;
  // The handler was cancelled and reports it: that is no failure.
  const bool stops =
      turn->cancelled || turn->cell->StopRequested() || turn->cell->services().stopping();
  if ((stops && absl::IsCancelled(status)) || IsCausedByTheStop(turn->cell->services(), status)) {
    const EnvelopeExtra* const extra = FindExtra(envelope);
    CellServices& services = turn->cell->services();
    if (services.events().Wanted<InterruptedTell>() && (extra == nullptr || !extra->is_tick) &&
        !IsHousekeeping(envelope.signature->message_name) && turn->cell->LosesWork()) {
      services.events().Publish(InterruptedTell{});
      services.dead_letters().Add(envelope, DeadLetterReason::kStopped, turn->cell->Path(),
                                  "the stop has cancelled its handler");
    }
    return;
  }
  turn->cell->OnReturnedError(*turn, status);
  turn->cell->services().dead_letters().Add(envelope, DeadLetterReason::kFailed, turn->cell->Path(),
                                            std::string(status.message()));
}

}  // namespace quern::internal
