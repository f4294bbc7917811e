#include "grain/counted_call.h"

#include "cell/turn.h"
#include "grain/activation.h"
#include "metrics/call_counts.h"
#include "quern/runtime/context.h"
#include "scheduler/handler_steps.h"

namespace quern::internal {
namespace {

// Returns true for one in `weight` messages. A remainder of their number would always miss one of two messages
// that take turns, so the number is spread by Fibonacci hashing (Knuth, TAOCP 6.4).
bool DrawsCall(Activation& activation, uint32_t weight) {
  constexpr uint64_t kGoldenRatio = 0x9E3779B97F4A7C15;
  const uint64_t number = activation.acceptance().Mark() + (activation.id() << 20);
  return ((number * kGoldenRatio >> 32) * weight >> 32) == 0;
}

}  // namespace

void StampArrival(Activation& activation, Envelope& ask) {
  activation.store_turn().NoteAsk(ask.ask().deadline);
  const GrainKind& kind = activation.kind();
  const size_t message = HandlerIndex(*kind.type.handlers, ask);
  if (message == kind.type.handlers->count) return;
  const uint32_t weight = kind.calls->weight(message);
  if (!DrawsCall(activation, weight)) return;
  CallStamp(activation.services().clock().Now(), weight).PutInto(ask.ask());
}

CountedCall::CountedCall(Activation& activation, size_t message, Envelope& envelope, bool is_due)
    : activation_(&activation), message_(message) {
  if (envelope.is_ask()) {
    stamp_ = CallStamp::Of(envelope.ask());
  } else if (is_due) {
    stamp_ =
        CallStamp(activation.services().clock().Now(), activation.kind().calls->weight(message));
  }
}

void CountedCall::Run(void* erased, Envelope* envelope, Context& context) {
  auto& call = *static_cast<CountedCall*>(erased);
  call.thunk_(call.self_, envelope, context);
  if (call.activation_ == nullptr) return;
  call.outcome_ = envelope->is_ask() ? call.OutcomeOfAsk(*envelope, context) : Outcome::kSucceeded;
}

CountedCall::Outcome CountedCall::OutcomeOfAsk(Envelope& ask, Context& context) const {
  const uint32_t state = ask.ask_state.load(std::memory_order_relaxed);
  if ((state & Envelope::kDeferred) != 0) [[unlikely]] {
    Turn& turn = context.turn();
    turn.failed |= (state & kAskFailed) != 0;
    WatchLateReply(ask,
                   [call = *this, alive = CellPtr<Cell>::Share(activation_),
                    step = turn.ending == nullptr ? nullptr : turn.ending->late_step](bool failed) {
                     call.Record(failed);
                     if (Status lost = failed && step ? step() : Status(); !lost.ok())
                       call.activation_->LoseStateSoon(std::move(lost));
                   });
    return Outcome::kLater;
  }
  const Disposition disposition = context.turn().disposition;
  const bool is_passed_on =
      disposition == Disposition::kForward || disposition == Disposition::kStash;
  return !is_passed_on && AskHasFailed(state) ? Outcome::kFailed : Outcome::kSucceeded;
}

void CountedCall::End(bool has_thrown) const {
  if (activation_ == nullptr || outcome_ == Outcome::kLater) return;
  Record(has_thrown || outcome_ == Outcome::kFailed);
}

void CountedCall::Record(bool failed) const {
  CallCounts& counts = *activation_->kind().calls;
  if (failed) counts.Fail(message_);
  if (!stamp_) return;
  const Time now = activation_->services().clock().Now();
  counts.Record(message_, stamp_.Age(now), stamp_.weight(), now);
}

}  // namespace quern::internal
