#include "grain/wake_state.h"

#include "quern/runtime/internal/grain_access.h"

namespace quern::internal {
namespace {

void RunWake(void* state, Envelope* envelope, Context& /*context*/) {
  auto* const wakeable = dynamic_cast<WakeableState*>(static_cast<StateBase*>(state));
  const auto& wake = *static_cast<const WakeState*>(envelope->message());
  AnswerWith<bool>(envelope, wakeable == nullptr ? StatusOr<bool>(true) : wakeable->OnWake(wake));
}

}  // namespace

const WireTable& WakeStateWire() { return kWireTable<WakeStateApi>; }

Thunk WakeStateHandler(const Envelope& envelope) {
  return envelope.signature == &kSignature<bool(WakeState)> ? &RunWake : nullptr;
}

}  // namespace quern::internal
