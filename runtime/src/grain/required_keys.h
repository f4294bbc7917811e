// Implements GrainOptions::require_keys as the innermost filter of a kind.

#ifndef QUERN_RUNTIME_SRC_GRAIN_REQUIRED_KEYS_H_
#define QUERN_RUNTIME_SRC_GRAIN_REQUIRED_KEYS_H_

#include "grain/grain_kinds.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Adds the filter if the kind needs it, and replaces the names in the option by those on the wire.
//   INVALID_ARGUMENT  The kind lacks such a message, or cannot keep its reply.
Status RequireKeys(GrainKind& kind);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_REQUIRED_KEYS_H_
