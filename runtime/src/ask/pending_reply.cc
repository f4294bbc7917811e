#include "ask/pending_reply.h"

#include <algorithm>
#include <new>
#include <optional>
#include <utility>

#include "cell/held_message.h"
#include "cell/open_work.h"
#include "memory/blocks.h"
#include "messaging/envelope_extra.h"
#include "scheduler/offload_pool.h"
#include "scheduler/worker.h"
#include "trace/message_spans.h"
#include "trace/tracer.h"

namespace quern::internal {
namespace {

size_t BytesFor(const Signature& signature) {
  return sizeof(PendingReply) + signature.reply_slot_bytes;
}

// Answers every queued ask whose asker waits for `cell` with an ask_cycle error. Does not search a
// policy mailbox: such asks time out there. Call it on the cell's own turn.
void FailQueuedCycles(const MailboxCell& cell) {
  for (Envelope* envelope : cell.messages().Asks()) {
    const CallChain* chain = envelope->ask().chain;
    if (chain != nullptr && chain->Contains(cell)) {
      FailAsk(envelope, CycleError(*chain, cell.Path()));
    }
  }
}

}  // namespace

PendingReply::PendingReply(const Signature& signature, Cell* target)
    : signature_(signature), target_(CellPtr<Cell>::Share(target)) {}

PendingReply::~PendingReply() { CallChain::Release(link_); }

void PendingReply::Delete(PendingReply* ask) {
  const uint8_t block_class = BlockClassFor(BytesFor(ask->signature_));
  ask->~PendingReply();
  FreeBlockMemory(ask, block_class);
}

void PendingReply::Start(Envelope* envelope, const AskOptions& options) {
  std::optional<Uninterrupted> guard;
  if (options.uninterruptible) guard.emplace();
  uninterruptible_ = options.uninterruptible;
  Turn* turn = CurrentTurn();
  marks_for_step_ = WantsOrigins(turn);
  marks_handler_errors_ = options.mark_handler_errors;
  if (Status ready = Prepare(turn, envelope, options); !ready.ok()) {
    RefuseAsk(envelope);
    failure_ = std::move(ready);
    return;
  }
  envelope_ = envelope;
  envelope->ask().slot = slot();
  envelope->ask().completion = this;
  envelope->flags |= kAskerContinuesFlag;
  if (turn != nullptr && link_ != nullptr) work_ = turn->cell->open_work();
  if (work_ != nullptr) work_->Begin(deadline_);
  // The span ends at once, because the thread does not wait here.
  if (turn == nullptr && Tracer::AnyRuns()) BeginTrace(*services(), *target_, *envelope);
  if (HandlerEffects* effects = EffectsOfCaller(); effects != nullptr) effects->NoteStart();
  services()->CountAskBegun();
  PostOrHold(turn, *target_, envelope);
}

Status PendingReply::Prepare(Turn* turn, Envelope* envelope, const AskOptions& options) {
  if (!target_) return absl::NotFoundError("ask: the Ref is empty");
  Status ready = PrepareAsk(turn, *target_, envelope, options.timeout, &asked_at_);
  if (options.max_age != Duration::zero() && ready.ok()) [[unlikely]]
    ready = AllowAge(*target_, *envelope, options.max_age);
  if (!ready.ok()) return ready;
  deadline_ = envelope->ask().deadline;
  // A handler that has offloaded this function waits for it.
  const Turn* asker = turn != nullptr ? turn : OffloadingTurn();
  if (asker == nullptr || asker->piped) return absl::OkStatus();
  if (turn != nullptr) {
    const StatusOr<bool> open = IsOpen(turn, options.reentrancy);
    if (!open.ok()) return open.status();
    open_ = *open;
  }
  link_ = CallChain::Unawaited(asker->cell, AskersOf(*asker), open_);
  link_->AddRef();
  envelope->ask().chain = link_;
  if (turn == nullptr || turn->cell->reentrancy() == nullptr) return absl::OkStatus();
  if (Status taken = TakeAskSlot(*turn, *target_); !taken.ok()) return taken;
  in_flight_ = turn->cell->reentrancy();
  return absl::OkStatus();
}

// Called once: by the replier, or by an asker that gives up before the reply is claimed.
void PendingReply::EndWork() {
  if (work_ != nullptr) work_->End();
  if (in_flight_ != nullptr) in_flight_->LeaveSlot();
}

bool PendingReply::answered() {
  if (envelope_ == nullptr) return true;
  TinyLockHolder lock(lock_);
  return done_;
}

void PendingReply::Done() {
  bool last = false;
  services()->CountAskEnded();
  EndWork();
  {
    TinyLockHolder lock(lock_);
    done_ = true;
    last = asker_gone_;
    if (listener_ != nullptr) listener_->Notify();
  }
  if (!last) return;
  signature_.destroy_slot(slot());
  ReleaseAsker(envelope_);
  Delete(this);
}

bool PendingReply::Listen(FirstDone* first) {
  if (envelope_ == nullptr) return false;
  TinyLockHolder lock(lock_);
  if (done_) return false;
  listener_ = first;
  return true;
}

void PendingReply::StopListening() {
  TinyLockHolder lock(lock_);
  listener_ = nullptr;
}

void PendingReply::Link() {
  const Turn* turn = CurrentTurn();
  if (turn == nullptr) turn = OffloadingTurn();
  // An ask that is awaited by another actor than the asker has no place in a call chain.
  if (link_ == nullptr || turn == nullptr || link_->asker() != turn->cell || answered()) return;
  const bool same_handler = AskersOf(*turn) == link_->outer();
  link_->SetAwaited(same_handler ? CallChain::Link::kWithAskers : CallChain::Link::kAsker);
  if (link_->Contains(*target_)) {
    Abandon(CycleError(*link_, target_->Path()));
    return;
  }
  // An offloaded function may search the mailbox only while the handler that waits for it still
  // consumes that mailbox: then no other turn does.
  const bool may_look = CurrentTurn() != nullptr || turn->consuming;
  if (link_->asked_back() && may_look) FailQueuedCycles(*turn->cell);
}

void PendingReply::EndLink() {
  if (link_ != nullptr) link_->SetAwaited(CallChain::Link::kNone);
}

bool PendingReply::Abandon(Status why) {
  if (!GiveUpAsk(envelope_, *services())) return false;
  services()->CountAskEnded();
  envelope_ = nullptr;
  failure_ = std::move(why);
  EndLink();
  EndWork();
  return true;
}

// Reads done_ without the lock, which may have been held at the fork, and only in a forked child,
// which has no replier that could write it.
bool PendingReply::LostByFork() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  if (envelope_ == nullptr || !services()->forked() || done_) return false;
  envelope_ = nullptr;  // it belongs to the replier, which is in the parent process
  failure_ = services()->Refused(absl::OkStatus());
  return true;
}

bool PendingReply::Await(Status* status) {
  if (LostByFork()) {
    *status = failure_;
    return false;
  }
  std::optional<Uninterrupted> guard;
  if (uninterruptible_) guard.emplace();
  Link();
  Turn* turn = CurrentTurn();
  FirstDone first(services());
  while (Listen(&first)) {
    const Time deadline = turn == nullptr ? deadline_ : std::min(deadline_, turn->deadline);
    const AnswerWait wait = this->wait();
    const Waiter::Outcome outcome = WaitForAnswer(turn, first.waiter(), deadline, wait);
    StopListening();
    first.Settle();
    if (answered() || outcome == Waiter::Outcome::kWoken) continue;
    const bool timed_out = outcome == Waiter::Outcome::kTimedOut;
    const TimeoutCause cause = CauseOf(wait);
    Status why = timed_out ? TimeoutError(turn, wait, deadline) : CancelledError(turn, *target_);
    if (!Abandon(std::move(why))) {
      AwaitDone();
    } else if (timed_out) {
      services()->asks().TimedOut(cause);
    }
  }
  EndLink();
  if (envelope_ == nullptr) {
    *status = failure_;
    return false;
  }
  ReleaseAsker(std::exchange(envelope_, nullptr));
  return true;
}

// Waits for a reply that is being written.
void PendingReply::AwaitDone() {
  FirstDone done(services());
  if (!Listen(&done)) return;
  done.waiter().Wait();
  StopListening();
}

bool PendingReply::ReadsCauses() const { return target_->services().stopping(); }

void PendingReply::Cancel() {
  if (envelope_ == nullptr || answered()) return;
  const std::string why = "ask " + target_->Path() + ": cancelled; the handler may or may not run";
  if (!Abandon(WithReason(absl::CancelledError(why), Reason::kCancelled))) return;
  TinyLockHolder lock(lock_);
  if (listener_ != nullptr) listener_->Notify();
}

void PendingReply::Free() {
  EndLink();
  if (envelope_ != nullptr && GiveUpAsk(envelope_, *services())) {
    services()->CountAskEnded();
    EndWork();
  } else if (envelope_ != nullptr) {
    {
      TinyLockHolder lock(lock_);
      asker_gone_ = !done_;
      if (asker_gone_) return;
    }
    signature_.destroy_slot(slot());
    ReleaseAsker(envelope_);
  }
  Delete(this);
}

PendingReply* StartAsk(Cell* cell, Envelope* envelope, const AskOptions& options) {
  static_assert(sizeof(PendingReply) % kMessageAlignmentMax == 0,
                "the reply slot follows the object");
  const size_t bytes = BytesFor(*envelope->signature);
  void* memory = AllocateBlock(bytes, BlockClassFor(bytes));
  auto* ask = ::new (memory) PendingReply(*envelope->signature, cell);
  ask->Start(envelope, options);
  return ask;
}

bool IsAnswered(PendingReply& ask) { return ask.answered(); }
void LinkAwait(PendingReply& ask) { ask.Link(); }
bool AwaitAsk(PendingReply& ask, Status* status) {
  const bool answered = ask.Await(status);
  const Status& result = answered ? StatusInSlot(ask.slot()) : *status;
  if (ask.marks_for_step()) [[unlikely]]
    NoteOrigin(CurrentTurn(), result, /*is_of_last_call=*/false, ask.marks_handler_errors());
  if (const Turn* turn = CurrentTurn(); turn != nullptr) {
    NoteAskResult(*turn, result);
  } else if (const Turn* offloader = OffloadingTurn(); offloader != nullptr) {
    offloader->effects.NoteResult(result);
  }
  return answered;
}
void* SlotOfAsk(PendingReply& ask) { return ask.slot(); }
void CancelAsk(PendingReply& ask) { ask.Cancel(); }
void FreePending(PendingReply* ask) { ask->Free(); }

size_t AwaitAnyOf(std::span<PendingReply* const> asks) {
  if (asks.size() == 1) return 0;
  const auto soonest = std::min_element(
      asks.begin(), asks.end(), [](auto* a, auto* b) { return a->deadline() < b->deadline(); });
  const auto answered = [&] {
    return std::find_if(asks.begin(), asks.end(),
                        [](PendingReply* ask) { return ask->answered(); });
  };
  auto found = answered();
  if (found == asks.end() && !(*soonest)->LostByFork()) {
    Turn* turn = CurrentTurn();
    FirstDone first((*soonest)->services());
    bool all_open = true;
    for (PendingReply* ask : asks) all_open = ask->Listen(&first) && all_open;
    if (all_open) {
      const Time deadline = (*soonest)->deadline();
      AnswerWait wait = (*soonest)->wait();
      wait.asked = nullptr;  // another fiber of this actor may cancel it during the wait
      WaitForAnswer(turn, first.waiter(),
                    turn == nullptr ? deadline : std::min(deadline, turn->deadline), wait);
    }
    for (PendingReply* ask : asks) ask->StopListening();
    first.Settle();
    found = answered();
  }
  return static_cast<size_t>((found != asks.end() ? found : soonest) - asks.begin());
}

}  // namespace quern::internal
