#include "quern/runtime/internal/callback_ask.h"

#include <string>

#include <absl/strings/str_cat.h>

#include "ask/answer_wait.h"
#include "cell/held_message.h"
#include "cell/open_work.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/header_scope.h"
#include "timer/worker_timer.h"
#include "trace/message_spans.h"
#include "trace/tracer.h"

namespace quern::internal {
namespace {

// Returns the beginning of an error message, such as "ask /stock for shop::Reserve".
std::string Describe(const Signature& signature, const Cell& cell) {
  const std::string_view message = signature.message_name;
  return absl::StrCat("ask ", cell.Path(), " for ",
                      absl::string_view(message.data(), message.size()));
}

// Owns an ask and counts it as open work of its asker, which is therefore not idle until the ask
// has ended.
class AskerAtWork {
 public:
  AskerAtWork(std::shared_ptr<CallbackAsk> ask, MailboxCell& asker, Time deadline)
      : ask_(std::move(ask)), asker_(CellPtr<MailboxCell>::Share(&asker)) {
    asker_->open_work()->Begin(deadline);
  }
  ~AskerAtWork() { asker_->open_work()->End(); }

 private:
  const std::shared_ptr<CallbackAsk> ask_;
  const CellPtr<MailboxCell> asker_;
};

}  // namespace

CallbackAsk::~CallbackAsk() {
  if (owns_envelope_) ReleaseAsker(envelope_);
}

void CallbackAsk::Begin(CellPtr<Cell> cell, Envelope* envelope) {
  self_ = shared_from_this();
  envelope_ = envelope;
  signature_ = envelope->signature;
  owns_envelope_ = true;
  cell_ = std::move(cell);
}

void CallbackAsk::Send(CellPtr<Cell> cell, Envelope* envelope, void* slot, Duration timeout) {
  Begin(std::move(cell), envelope);
  if (const Turn* turn = CurrentTurn(); turn != nullptr) envelope->sender_id = turn->cell_id;
  SetHeaders(*envelope, CurrentHeaders());
  Time deadline = kNever;
  if (cell_ && !cell_->services().stopped()) {
    CellServices& services = cell_->services();
    if (timeout == kDefaultTimeout) timeout = services.options().default_ask_timeout;
    if (timeout <= Duration::zero()) return Refuse(NoTimeoutError(*cell_, timeout));
    const Time now = services.clock().Now();
    deadline = TimeAfter(now, timeout);
    // The span ends at once, because the thread does not wait here.
    if (Tracer::AnyRuns() && CurrentTurn() == nullptr) BeginTrace(services, *cell_, *envelope);
  }
  Post(slot, deadline);
}

void CallbackAsk::SendUntil(CellPtr<Cell> cell, Envelope* envelope, void* slot, Time deadline) {
  Begin(std::move(cell), envelope);
  Post(slot, deadline);
}

void CallbackAsk::Post(void* slot, Time deadline) {
  Envelope* const envelope = envelope_;
  if (!cell_) return Refuse(absl::NotFoundError("ask: the Ref is empty"));
  CellServices& services = cell_->services();
  if (services.foreign()) return Refuse(services.ForeignError());
  if (services.stopped()) return Refuse(StoppedError(*cell_));
  if (deadline <= services.clock().Now()) {
    services.asks().TimedOut(TimeoutCause::kNotSent);
    return Refuse(absl::DeadlineExceededError(Describe(*signature_, *cell_) +
                                              ": the deadline has passed; it was not sent"));
  }
  const Turn* turn = CurrentTurn();
  if (turn != nullptr && turn->keys != nullptr) {  // the effects of the callback take no key
    if (Status noted = turn->keys->BeforeOtherWork(); !noted.ok()) return Refuse(std::move(noted));
  }
  if (Status derived = DeriveKey(turn, *cell_, *envelope); !derived.ok())
    return Refuse(std::move(derived));
  envelope->ask().deadline = deadline;
  envelope->ask().slot = slot;
  envelope->ask().completion = this;
  envelope->flags |= kAskerContinuesFlag;
  reads_causes_ = turn != nullptr && turn->cell->ReadsCauses();
  if (turn != nullptr && turn->envelope != nullptr && turn->envelope->is_ask()) {
    // The callback may pass its result to a Deferred before the handler has ended.
    if (turn->effects.acted()) NoteEffectsForDeferred(turn->envelope);
  }
  if (turn != nullptr) turn->effects.NoteStart();
  const std::shared_ptr<CallbackAsk> keep = self_;  // Post() may call Done()
  if (turn != nullptr && !turn->piped && turn->cell->open_work() != nullptr) {
    self_ = {std::make_shared<AskerAtWork>(keep, *turn->cell, deadline), this};
  }
  if (deadline != kNever) {
    // The timer may fire, or another thread may end the ask, before timer_ is set: then End() finds
    // no timer to retire. Both sides store first and then load, sequentially consistent, so one of
    // them retires it.
    timer_.store(WorkerTimer::Arm(services, deadline, [keep] { keep->GiveUp(/*timed_out=*/true); }),
                 std::memory_order_seq_cst);
    if (ended_.load(std::memory_order_seq_cst)) RetireTimer();
  }
  services.CountAskBegun();
  PostOrHold(turn, *cell_, envelope);
}

// Ends an ask whose envelope was not posted, so that both sides of it belong to this object.
void CallbackAsk::Refuse(Status why) {
  gave_up_.store(true, std::memory_order_seq_cst);
  const std::shared_ptr<CallbackAsk> keep = End();
  owns_envelope_ = false;
  RefuseAsk(envelope_);
  NoteFailedAsk(why);
  Finish(&why);
}

void CallbackAsk::Done() {
  cell_->services().CountAskEnded();
  const std::shared_ptr<CallbackAsk> keep = End();
  // A refusal may come on the asker's own turn.
  const Turn* const turn = CurrentTurn();
  if (turn != nullptr && turn->envelope != envelope_)
    NoteFailedAsk(StatusInSlot(envelope_->ask().slot));
  Finish(nullptr);
}

void CallbackAsk::Cancel() { GiveUp(/*timed_out=*/false); }

void CallbackAsk::GiveUp(bool timed_out) {
  if (gave_up_.exchange(true, std::memory_order_seq_cst)) return;
  const TimeoutCause cause = CauseOf({.target = cell_.get(), .asked = envelope_});
  // If the ask was answered, the envelope remains with this object and GiveUpAsk() fails.
  if (!GiveUpAsk(envelope_, cell_->services())) return;
  AskCounts& asks = cell_->services().asks();
  if (timed_out) asks.TimedOut(cause);
  cell_->services().CountAskEnded();
  owns_envelope_ = false;
  const std::shared_ptr<CallbackAsk> keep = End();
  const std::string what = Describe(*signature_, *cell_);
  const Status why =
      timed_out ? absl::DeadlineExceededError(what + ": no answer in time")
                : WithReason(absl::CancelledError(what + ": cancelled; the handler may still run"),
                             Reason::kCancelled);
  Finish(&why);
}

std::shared_ptr<CallbackAsk> CallbackAsk::End() {
  ended_.store(true, std::memory_order_seq_cst);
  RetireTimer();
  return std::move(self_);
}

void CallbackAsk::RetireTimer() {
  WorkerTimer* timer = timer_.exchange(nullptr, std::memory_order_seq_cst);
  if (timer != nullptr) timer->Retire();
}

}  // namespace quern::internal
