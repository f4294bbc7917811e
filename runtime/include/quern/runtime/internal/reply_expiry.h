// Has grains woken when their stored replies have expired (docs/internals/stores.md). Users never include
// this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_REPLY_EXPIRY_H_
#define QUERN_RUNTIME_INTERNAL_REPLY_EXPIRY_H_

#include <optional>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"

namespace quern {
class System;
struct StoredState;
}  // namespace quern

namespace quern::internal {

// Makes this process send WakeState to the grain at `due`, in place of an earlier request. The first call for
// a store also takes over the wake-ups that earlier processes have left there. Never suspends.
void NoteReplyExpiry(System& system, const GrainId& id, std::optional<WallTime> due);

// Does the same for a record that an earlier process has left, unless its grain has a time already. Its kind
// must be hosted here. Returns false if this process remembers too many grains.
bool TakeOverReplyExpiry(System& system, const StoredState& state);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_REPLY_EXPIRY_H_
