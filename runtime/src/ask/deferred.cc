#include "quern/runtime/deferred.h"

#include "ask/reply_notice.h"
#include "cell/dead_letters.h"
#include "cell/mailbox_cell.h"
#include "cell/open_work.h"
#include "messaging/ask_outcome.h"
#include "messaging/envelope_extra.h"
#include "messaging/handler_error.h"
#include "messaging/held_reply.h"
#include "quern/runtime/context.h"
#include "trace/message_spans.h"
#include "trace/tracer.h"

namespace quern::internal {
namespace {

// Ends the open work of a handler that this Deferred no longer belongs to.
void EndWork(const CellPtr<Cell> handler) {
  OpenWork* const work = static_cast<MailboxCell&>(*handler).open_work();
  if (work != nullptr) work->End();
}

}  // namespace

DeferredReply::DeferredReply(Envelope* envelope, Context& context) {
  if (!envelope->is_ask()) return;
  envelope->ask_state.fetch_or(Envelope::kDeferred, std::memory_order_relaxed);
  envelope_ = envelope;
  ReplyNotice::WithdrawFrom(*envelope);
  if (Tracer::AnyRuns()) DeferHandlerSpan(context.turn(), *envelope);
  cell_ = CellPtr<Cell>::Share(context.turn().cell);
  OpenWork* const work = context.turn().cell->open_work();
  if (work != nullptr) work->Begin(envelope->ask().deadline);
}

bool DeferredReply::wanted() const {
  return envelope_ != nullptr &&
         (envelope_->ask_state.load(std::memory_order_relaxed) & Envelope::kClaimed) == 0;
}

void* DeferredReply::Claim() {
  if (envelope_ == nullptr) return nullptr;
  if (ClaimDeferred(envelope_)) return envelope_->ask().slot;
  CellServices* services = &cell_->services();
  constexpr char kLate[] = "the answer came after the asker had given up";
  EndDeferredSpan(*services, *envelope_, absl::DeadlineExceededError(kLate));
  if (!services->stopping()) {
    services->dead_letters().Add({.reason = DeadLetterReason::kExpired,
                                  .target = cell_->Path(),
                                  .message = envelope_->signature->message_name,
                                  .why = kLate});
  }
  EndDeferral(std::exchange(envelope_, nullptr));
  EndWork(std::move(cell_));
  return nullptr;
}

void DeferredReply::Finish(bool is_error) {
  if (is_error) {
    const Turn* const turn = CurrentTurn();
    const HandlerEffects* const own = EffectsOfCaller();
    const bool has_key = turn != nullptr && turn->keys != nullptr;  // its calls count only as asked
    const bool passes_on =
        own != nullptr && (has_key ? own->any() : own->acted()) && own->met_unavailable();
    const bool follows_effects =
        (turn == nullptr || turn->envelope != envelope_) &&
        (envelope_->ask_state.load(std::memory_order_relaxed) & Envelope::kEffects) != 0;
    ReviseError(envelope_, passes_on || follows_effects);
    NoteLateFailure(*envelope_);
  }
  if (Tracer::AnyRuns()) {
    EndDeferredSpan(cell_->services(), *envelope_, StatusInSlot(envelope_->ask().slot));
  }
  Envelope* const ask = std::exchange(envelope_, nullptr);
  OutputGate* gate = ClosedGateOf(CurrentScheduledTurn());
  if (gate == nullptr) gate = static_cast<MailboxCell&>(*cell_).output_gate();
  if (gate != nullptr && gate->closed()) {
    HoldReply(*gate, ask, /*first_effect=*/0);
  } else {
    FinishReply(ask);
    EndDeferral(ask);
  }
  EndWork(std::move(cell_));
}

void DeferredReply::Drop() {
  EndDeferredSpan(cell_->services(), *envelope_,
                  absl::AbortedError("the Deferred was destroyed without an answer"));
  DropDeferral(std::exchange(envelope_, nullptr), *cell_);
  EndWork(std::move(cell_));
}

}  // namespace quern::internal
