// Prepares a message that an activation has left in its mailbox, so that it can be routed again.

#ifndef QUERN_RUNTIME_SRC_GRAIN_UNHANDLED_MESSAGE_H_
#define QUERN_RUNTIME_SRC_GRAIN_UNHANDLED_MESSAGE_H_

#include <initializer_list>

#include "cell/refusals.h"
#include "grain/activation.h"
#include "grain/grain_proxy.h"
#include "grain/wake_state.h"
#include "messaging/envelope_extra.h"

namespace quern::internal {

// Adds what a network RemoteMessage needs to an envelope that `activation` has not handled. Returns
// false if the grain has no handler for it; the message has then been refused. The messages of one
// activation share `proxy` as their target; it is null at first.
//
// A message that took the direct route may have no stamp. Its sender is known only by its cell id.
// That is enough: a message takes the direct route without a stamp only if no other node has to
// check its epoch.
inline bool LabelUnhandled(Activation& activation, Envelope* envelope,
                           CellPtr<GrainProxyCell>& proxy) {
  if (const EnvelopeExtra* extra = FindExtra(*envelope); extra != nullptr && extra->stamped()) {
    return true;
  }
  const GrainKind& kind = activation.kind();
  for (const WireTable* table : {kind.type.wire, &WakeStateWire(), &LockWire()}) {
    const WireEntry* const wire = table->Find(*envelope);
    if (wire == nullptr) continue;
    if (!proxy || proxy->wire() != table) {
      proxy = CellPtr<GrainProxyCell>::Adopt(
          new GrainProxyCell(activation.services(), table, activation.grain_id()));
    }
    EnvelopeExtra& extra = ExtraOf(*envelope);
    extra.wire = wire;
    extra.target = CellPtr<Cell>::Share(proxy.get());
    return true;
  }
  Refuse(activation, envelope, DeadLetterReason::kUnhandled, kind.NoHandlerFor(*envelope));
  return false;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_UNHANDLED_MESSAGE_H_
