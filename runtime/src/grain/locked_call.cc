#include "grain/locked_call.h"

#include <algorithm>
#include <string>

#include <absl/strings/cord.h>

#include "cell/disposition.h"
#include "codec/wire_sort.h"
#include "grain/activation.h"
#include "grain/copied_ask.h"
#include "grain/counted_call.h"
#include "grain/failure_text.h"
#include "grain/filtered_call.h"
#include "grain/nested_calls.h"
#include "quern/runtime/internal/cause.h"
#include "record/record_transaction.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

Status CheckLockedValue(const char* what, const transaction::Call& call, WireSort written,
                        WireSort read, std::string_view bytes) {
  const Status fits = CheckWireValue(written, read, bytes);
  return fits.ok() ? fits
                   : absl::DataLossError(what + call.type + " " + std::string(fits.message()));
}

Status CheckLockedCall(const GrainKind& kind, const WireEntry& wire,
                       const transaction::Call& call) {
  if (!ReturnsReply(kind, wire.signature)) {
    return absl::FailedPreconditionError("its handler of " + call.type + " takes a Deferred");
  }
  Status fits = CheckLockedValue("the message ", call, SortWithNumber(call.message_sort),
                                 SortOfMessage(wire), call.message);
  fits.Update(CheckLockedValue("the reply to ", call, SortOfReply(wire),
                               SortWithNumber(call.reply_sort), ""));
  if (!fits.ok()) return fits;
  if (call.has_key || std::ranges::count(kind.options.require_keys, call.type) == 0) return {};
  return absl::InvalidArgumentError("grain kind " + kind.kind +
                                    " requires an idempotency key for " + call.type +
                                    ": begin the transaction in a call with one");
}

StatusOr<transaction::Called> ResultOfLockedCall(const CopiedAsk& ask, const WireEntry& wire,
                                                 const transaction::Call& call) {
  if (ask.status().ok()) {
    transaction::Called called{.bytes = ask.EncodeReply()};
    Status fits = CheckLockedValue("the reply to ", call, SortOfReply(wire),
                                   SortWithNumber(call.reply_sort), called.bytes);
    if (!fits.ok()) return fits;
    return called;
  }
  transaction::Called failed{ask.status().raw_code(), std::string(ask.status().message())};
  ask.status().ForEachPayload([&](absl::string_view name, const absl::Cord& payload) {
    if (name != kCausePayload) failed.payloads.emplace(name, std::string(payload));
  });
  return failed;
}

}  // namespace

StatusOr<transaction::Called> RunLockedCall(Activation& activation, const transaction::Call& call,
                                            Context& context) {
  const GrainKind& kind = activation.kind();
  const WireEntry* const wire = kind.type.wire->FindType(call.type);
  if (wire == nullptr) return absl::NotFoundError("its kind has no handler for " + call.type);
  if (Status able = CheckLockedCall(kind, *wire, call); !able.ok()) return able;
  Turn& turn = context.turn();
  CopiedAsk ask(*wire, *turn.envelope);
  if (Status decoded = ask.Decode(call.message); !decoded.ok()) return decoded;
  Envelope& inner = *ask.envelope();
  if (!kind.options.filters.empty()) {
    ExtraOf(inner).wire = wire;
    inner.extra->sender = ExtraOf(*turn.envelope).sender;
  }
  const size_t message = HandlerIndex(*kind.type.handlers, inner);
  const bool is_due = kind.calls->Begin(static_cast<size_t>(turn.worker->index()), message);
  FilteredCall filtered(kind.options.filters, activation.grain_id(),
                        kind.type.handlers->thunks[message], activation.object().self(),
                        activation.services());
  CountedCall counted(activation, message, inner, is_due);
  counted.Wrap(&FilteredCall::Run, &filtered);
  CountedCall::Run(&counted, &inner, context);
  counted.End(/*has_thrown=*/!filtered.outcome().ok());
  const bool has_answered = turn.disposition == Disposition::kFinish;
  Undecide(turn, turn.envelope);
  if (!filtered.outcome().ok()) {
    const PastTransaction past;
    LogFailure(activation, filtered.outcome());
    activation.object().LoseState(filtered.outcome());
    return filtered.outcome();
  }
  if (has_answered) return ResultOfLockedCall(ask, *wire, call);
  return absl::FailedPreconditionError("its handler has passed " + call.type + " on");
}

}  // namespace quern::internal
