// A node puts a front before each separate state store, which refuses all grains after a loss
// (docs/internals/stores.md). This header has what lower modules know of that.
//
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_STORE_FRONT_H_
#define QUERN_RUNTIME_INTERNAL_STORE_FRONT_H_

#include <functional>
#include <string>

#include "quern/runtime/state_store.h"

namespace quern {
class System;
}

namespace quern::internal {

// Returns the store that a kind uses in place of its GrainOptions::state_store, or the error of System::Host().
using KindStoreHook = std::function<StatusOr<StateStore*>(const std::string& kind, StateStore&)>;

// Applies the hook to the kinds that are hosted from now on.
void SetKindStoreHook(System& system, KindStoreHook hook);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_STORE_FRONT_H_
