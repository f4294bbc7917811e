// Holds a reply at an OutputGate. The reply already lies in the asker's slot. The asker may still give
// up at its deadline, and then destroys the reply itself (Envelope::kHeld). Thread-safe.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_HELD_REPLY_H_
#define QUERN_RUNTIME_SRC_MESSAGING_HELD_REPLY_H_

#include <cstdint>

#include "quern/runtime/internal/envelope.h"
#include "scheduler/output_gate.h"

namespace quern::internal {

// Takes the place of FinishReply(), and of EndDeferral() if a Deferred has answered. If a save fails, its
// error replaces the reply. That error may be UNAVAILABLE only while the save `first_effect` is not
// confirmed; 0 means that the handler may have had other effects.
void HoldReply(OutputGate& gate, Envelope* ask, uint64_t first_effect);

// Returns true to the one caller that takes over a held reply.
inline bool TakeHeldReply(Envelope* ask) {
  // Acquire: the reply in the slot is complete.
  const uint32_t old = ask->ask_state.fetch_and(~Envelope::kHeld, std::memory_order_acq_rel);
  return (old & Envelope::kHeld) != 0;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_HELD_REPLY_H_
