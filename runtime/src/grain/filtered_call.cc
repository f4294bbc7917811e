#include "grain/filtered_call.h"

#include <string>
#include <utility>

#include "base/describe_exception.h"
#include "cell/dead_letters.h"
#include "cell/disposition.h"
#include "cell/mailbox_cell.h"
#include "grain/keyed_call.h"
#include "grain/services.h"
#include "messaging/envelope_extra.h"
#include "messaging/handler_error.h"
#include "quern/runtime/context.h"
#include "quern/runtime/logger.h"
#include "trace/message_spans.h"

namespace quern::internal {
namespace {

// Describes the call for the filters. Messages from other cells were stamped by a proxy or decoded
// from a peer. Messages that the runtime sends to the grain itself, such as the result of a pipe,
// have no sender.
GrainCall Describe(const GrainId& grain, Envelope& envelope) {
  // Never destroyed, like SystemClock().
  static const EnvelopeExtra& unstamped = *new EnvelopeExtra;
  const EnvelopeExtra* found = FindExtra(envelope);
  const EnvelopeExtra& extra = found == nullptr ? unstamped : *found;
  return {
      .grain = grain,
      .message = extra.wire == nullptr ? envelope.signature->message_name : extra.wire->type_name(),
      .sender = extra.sender.grain,
      .sender_id = extra.sender.actor_id,
      .deadline = envelope.deadline(),
      .expects_reply = envelope.is_ask()};
}

}  // namespace

void FilteredCall::Run(Envelope* envelope, Context& context) {
  // An idempotency key is for this call alone, and not for those of its filters and its handler.
  for (const std::string_view name : {kIdempotencyKeyHeader, kDerivedKeyHeader, kStepKeyHeader}) {
    if (!context.Header(name).empty()) context.SetHeader(name, "").IgnoreError();
  }
  const GrainCall described = Describe(grain_, *envelope);
  envelope_ = envelope;
  context_ = &context;
  call_ = &described;
  Status returned = RunFrom(0);
  if (handler_ran_) return;
  if (returned.ok()) {
    returned = absl::AbortedError("a filter of grain kind " + grain_.kind +
                                  " returned OK without calling next()");
  }
  FailHandlerSpan(context.turn(), returned);
  if (!envelope_->is_ask()) {
    context.turn().cell->OnReturnedError(context.turn(), returned);
    services_.dead_letters().Add(*envelope_, DeadLetterReasonOf(returned), grain_.ToString(),
                                 std::string(returned.message()));
  }
  FailAsk(envelope_, AsRefusalOfProgram(std::move(returned)));
}

Status FilteredCall::RunFrom(size_t filter) {
  if (filter == filters_.size()) return RunHandler();
  Status status;
  const std::exception_ptr thrown =
      Caught([&] { status = filters_[filter]->Around(*call_, GrainNext(this, filter + 1)); });
  if (thrown == nullptr) return status;
  status = DescribeException(thrown, "a filter of grain kind " + grain_.kind);
  services_.logger().Log(LogLevel::kError, "a grain filter threw",
                         {{"grain", grain_}, {"error", status.ToString()}});
  return status;
}

Status FilteredCall::RunHandler() {
  if (std::exchange(handler_ran_, true)) {
    return absl::FailedPreconditionError(
        "a grain filter called next() again after the handler had run");
  }
  const std::exception_ptr thrown = Caught([&] { handler_(self_, envelope_, *context_); });
  if (thrown == nullptr) return absl::OkStatus();
  Undecide(context_->turn(), envelope_);
  outcome_ = DescribeException(thrown, envelope_->signature->message_name);
  FailHandlerSpan(context_->turn(), outcome_);
  FailAsk(envelope_, AsHandlerError(outcome_));
  return outcome_;
}

Status CheckOutbound(const GrainFilters& filters, const GrainId& grain, Envelope& envelope) {
  const GrainCall call = Describe(grain, envelope);
  Status refused;
  const std::exception_ptr thrown = Caught([&] {
    for (size_t i = 0; i < filters.size() && refused.ok(); ++i) {
      refused = filters[i]->BeforeSend(call);
    }
  });
  refused.Update(DescribeException(thrown, "a filter in SystemOptions::grain_filters"));
  return refused;
}

}  // namespace quern::internal

namespace quern {

Status GrainNext::operator()() const { return call_->RunFrom(filter_); }

}  // namespace quern
