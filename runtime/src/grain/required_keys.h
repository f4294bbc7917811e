// Implements GrainOptions::require_keys as the innermost filter of a kind.

#ifndef QUERN_RUNTIME_SRC_GRAIN_REQUIRED_KEYS_H_
#define QUERN_RUNTIME_SRC_GRAIN_REQUIRED_KEYS_H_

#include "grain/grain_kinds.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Adds the filter if the kind needs it, and replaces the names in the option by those on the wire.
//   INVALID_ARGUMENT  The kind lacks such a message, cannot keep its reply, or never gets a key with it.
Status RequireKeys(GrainKind& kind);

// Exempts a stamped ask from the demand if one of Quern's own actors sends it now, such as the feed of a topic
// or a queue. Such a message has no caller that could choose a key.
void ExemptDelivery(const GrainKinds& kinds, const GrainId& target, Envelope& ask);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_REQUIRED_KEYS_H_
