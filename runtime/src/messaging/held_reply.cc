#include "messaging/held_reply.h"

#include <utility>

#include "messaging/ask_outcome.h"
#include "messaging/envelope_extra.h"
#include "messaging/handler_error.h"
#include "quern/runtime/internal/cause.h"

namespace quern::internal {
namespace {

void ReplaceReply(Envelope* ask, Status why) {
  if (!ask->ask().completion->ReadsCauses()) why = WithoutReceiverCauses(std::move(why));
  ask->signature->destroy_slot(ask->ask().slot);
  ask->signature->construct_error(ask->ask().slot, ForAsker(*ask, std::move(why)));
  MarkAskFailed(*ask);
}

}  // namespace

void HoldReply(OutputGate& gate, Envelope* ask, uint64_t first_effect) {
  // kDeferred keeps the block. Release: an asker that takes the reply sees it.
  ask->ask_state.fetch_or(Envelope::kDeferred | Envelope::kHeld, std::memory_order_release);
  gate.Pass([&gate, ask, first_effect](const Status& saved) {
    if (TakeHeldReply(ask)) {
      if (!saved.ok()) {
        ReplaceReply(ask, gate.confirmed() < first_effect ? saved : AfterEffects(saved));
      }
      ask->ask().completion->Done();
    }
    EndDeferral(ask);
  });
}

}  // namespace quern::internal
