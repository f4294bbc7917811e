// Posts what a handler sends, or holds it at the OutputGate of its grain.

#ifndef QUERN_RUNTIME_SRC_CELL_HELD_MESSAGE_H_
#define QUERN_RUNTIME_SRC_CELL_HELD_MESSAGE_H_

#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/envelope.h"
#include "scheduler/output_gate.h"

namespace quern::internal {

// Posts the message when the gate lets it pass. If a save fails, an ask is answered with that error, and a
// tell becomes a dead letter. Never suspends.
void HoldMessage(OutputGate& gate, Cell& to, Envelope* envelope);

// Posts a message of `turn`, which may be null. Never suspends.
inline void PostOrHold(const ScheduledTurn* turn, Cell& to, Envelope* envelope) {
  if (OutputGate* const gate = ClosedGateOf(turn); gate != nullptr) [[unlikely]] {
    return HoldMessage(*gate, to, envelope);
  }
  to.Post(envelope);
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_HELD_MESSAGE_H_
