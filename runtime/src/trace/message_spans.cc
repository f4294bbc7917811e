#include "trace/message_spans.h"

#include <string>
#include <utility>

#include "base/short_name.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/span_attributes.h"
#include "scheduler/own_thread.h"
#include "trace/tracer.h"

namespace quern::internal {
namespace {

// Returns a name such as "Cart Pay". It has no key or path, so that tools can group by it.
std::string NameOf(std::string_view first, const Envelope& envelope) {
  return std::string(first).append(" ").append(ShortName(envelope.signature->message_name));
}

void SetAttributes(OpenSpan& span, const Cell& target, const Envelope& envelope) {
  span.Set({span_attribute::kTarget, target.Path()});
  span.Set({span_attribute::kMessage, envelope.signature->message_name});
}

// The span of one handler. While it is the Completion of an ask, it sees the reply on its way to the
// asker; so the code that answers asks needs no test for a span. Only fibers of the handler's worker
// answer during that time.
class HandlerSpan final : public OpenSpan, private Completion {
 public:
  HandlerSpan(ScheduledTurn& turn, SpanExporter& exporter, Envelope& envelope)
      : OpenSpan(turn.runnable->environment(), exporter, turn.headers,
                 NameOf(ShortName(turn.runnable->ClassName()), envelope),
                 envelope.is_ask() ? SpanKind::kServer : SpanKind::kConsumer),
        envelope_(envelope) {
    SetAttributes(*this, *turn.runnable, envelope);
    Set({span_attribute::kKind, turn.runnable->ClassName()});
    Completion* const self = this;
    if (envelope.is_ask()) asker_ = std::exchange(envelope.ask().completion, self);
  }

  // Gives the ask its own Completion back. Idempotent.
  void LeaveAsk() {
    if (asker_ == nullptr) return;
    envelope_.ask().completion = std::exchange(asker_, nullptr);
    if ((envelope_.ask_state.load(std::memory_order_relaxed) & Envelope::kGivenUp) != 0) {
      SetStatus(absl::DeadlineExceededError("the asker has given up before the answer"));
    }
  }

 private:
  bool ReadsCauses() const override { return asker_->ReadsCauses(); }
  bool MarksHandlerErrors() const override { return asker_->MarksHandlerErrors(); }

  bool StandsIn() const override { return true; }

  void Done() override {
    SetStatus(StatusInSlot(envelope_.ask().slot));
    LeaveAsk();
    FinishReply(&envelope_);
  }

  Envelope& envelope_;
  Completion* asker_ = nullptr;  // null: this object is not the Completion of the ask
};

HandlerSpan& AsHandlerSpan(const SpanTable::Entry& entry) {
  return static_cast<HandlerSpan&>(*entry);
}

Tracer* TracerOf(const ScheduledTurn& turn) { return Tracer::Of(turn.runnable->environment()); }

}  // namespace

std::unique_ptr<OpenSpan> BeginTrace(const Environment& system, const Cell& target,
                                     Envelope& envelope) {
  const Tracer* const tracer = Tracer::Of(system);
  // An offloaded function continues the work of a handler, whose trace was not sampled.
  if (tracer == nullptr || OwnThread::Is(system)) return nullptr;
  Headers headers = HeadersOf(envelope);
  if (!headers.trace_id().empty() || !tracer->SamplesNewTrace(system.random())) return nullptr;
  const bool ask = envelope.is_ask();
  auto span = std::make_unique<OpenSpan>(system, tracer->exporter(), headers,
                                         NameOf(ask ? "ask" : "tell", envelope),
                                         ask ? SpanKind::kClient : SpanKind::kProducer);
  SetAttributes(*span, target, envelope);
  SetHeaders(envelope, headers);
  return span;
}

void BeginHandlerSpan(ScheduledTurn& turn, Envelope& envelope) {
  Tracer* const tracer = TracerOf(turn);
  if (tracer == nullptr || !IsSampled(turn.headers)) return;
  tracer->open_spans().Put(&turn,
                           std::make_shared<HandlerSpan>(turn, tracer->exporter(), envelope));
}

void FailHandlerSpan(const ScheduledTurn& turn, const Status& why) {
  Tracer* const tracer = TracerOf(turn);
  if (tracer == nullptr) return;
  if (const SpanTable::Entry span = tracer->open_spans().Find(&turn)) span->SetStatus(why);
}

void EndHandlerSpan(const ScheduledTurn& turn, std::string_view outcome) {
  Tracer* const tracer = TracerOf(turn);
  const SpanTable::Entry span = tracer == nullptr ? nullptr : tracer->open_spans().Take(&turn);
  if (span == nullptr) return;
  AsHandlerSpan(span).LeaveAsk();
  if (!outcome.empty()) span->Set({span_attribute::kOutcome, outcome});
}

void DeferHandlerSpan(const ScheduledTurn& turn, Envelope& envelope) {
  Tracer* const tracer = TracerOf(turn);
  SpanTable::Entry span = tracer == nullptr ? nullptr : tracer->open_spans().Find(&turn);
  if (span == nullptr) return;
  AsHandlerSpan(span).LeaveAsk();
  tracer->open_spans().Put(&envelope, std::move(span));
}

void EndDeferredSpan(const Environment& system, const Envelope& envelope, const Status& answer) {
  Tracer* const tracer = Tracer::Of(system);
  if (tracer == nullptr) return;
  if (const SpanTable::Entry span = tracer->open_spans().Take(&envelope)) span->SetStatus(answer);
}

}  // namespace quern::internal
