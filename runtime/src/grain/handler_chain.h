// A HandlerChain is what stands between one message and its handler: the counts, the filters of the kind, the
// idempotency key, and the early release of a stateless worker. A plain tell needs none of them.
//
// For the activation's turn.

#ifndef QUERN_RUNTIME_SRC_GRAIN_HANDLER_CHAIN_H_
#define QUERN_RUNTIME_SRC_GRAIN_HANDLER_CHAIN_H_

#include <memory>

#include "cell/message_loop.h"
#include "grain/activation.h"
#include "grain/counted_call.h"
#include "grain/filtered_call.h"
#include "grain/keyed_call.h"
#include "grain/worker_ask.h"
#include "messaging/handler_ending.h"

namespace quern::internal {

// Runs the steps of AtHandlerEnd() that no reply has run. Call it after each handler of a grain.
inline void EndHandler(Turn& turn) {
  if (turn.ending == nullptr) [[likely]]
    return;
  RunHandlerEnding(turn, {}).IgnoreError();
  EndMessage(turn);  // a step that asks leaves a call chain
}

inline bool IsTick(const Envelope& envelope) {
  const EnvelopeExtra* extra = FindExtra(envelope);
  return extra != nullptr && extra->is_tick;
}

inline bool IsFiltered(const GrainKind& kind, const Envelope& envelope) {
  return !kind.options.filters.empty() || HasIdempotencyKey(envelope);
}

class HandlerChain {
 public:
  using Thrown = std::unique_ptr<const Status>;

  // With `for_state`, the handler belongs to the record and not to the grain.
  HandlerChain(Activation& activation, Thunk handler, const CountedCall& call, bool for_state)
      : activation_(activation),
        ask_{handler, for_state ? activation.object().record() : activation.object().self(),
             activation.acceptance()},
        call_(call),
        for_state_(for_state) {}

  // Links the chain, and passes its first link to `run`, which handles and ends the envelope.
  template <typename RunLink>
  Thrown Run(Turn& turn, const Envelope& envelope, const RunLink& run) {
    const GrainKind& kind = activation_.kind();
    const bool tick = IsTick(envelope);
    Thrown why;
    if (!tick && !for_state_ && IsFiltered(kind, envelope)) {
      KeyedCall keyed(activation_, ask_.handler);
      const bool has_key = HasIdempotencyKey(envelope);
      FilteredCall filtered(kind.options.filters, activation_.grain_id(),
                            has_key ? &KeyedCall::Run : ask_.handler, has_key ? &keyed : ask_.self,
                            activation_.services());
      call_.Wrap(&FilteredCall::Run, &filtered);
      (void)run(call_);
      if (!filtered.outcome().ok()) why = std::make_unique<const Status>(filtered.outcome());
    } else {
      const bool is_for_worker = kind.options.stateless_workers != 0 && envelope.is_ask();
      is_for_worker ? call_.Wrap(&WorkerAsk::Run, &ask_) : call_.Wrap(ask_.handler, ask_.self);
      why = run(call_);
    }
    turn.failed |= why != nullptr || call_.has_failed();
    EndHandler(turn);
    if (!tick && !ask_.counted) activation_.acceptance().NoteHandled();
    call_.End(/*has_thrown=*/why != nullptr);
    return why;
  }

 private:
  Activation& activation_;
  WorkerAsk ask_;
  CountedCall call_;
  const bool for_state_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_HANDLER_CHAIN_H_
