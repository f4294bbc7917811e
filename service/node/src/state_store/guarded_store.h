// The front of a separate state store. It tells a guard of all writes, and asks it before it grants a claim.
// While a loss is not accepted, it refuses all claims, reads and writes of grains. Thread-safe.

#ifndef QUERN_NODE_SRC_STATE_STORE_GUARDED_STORE_H_
#define QUERN_NODE_SRC_STATE_STORE_GUARDED_STORE_H_

#include <memory>

#include "quern/runtime/state_store.h"
#include "state_store/separate_guard.h"

namespace quern::internal {

// Returns the front, which is a StateCatalog if `store` is one. A call shares the guard, because it may end later.
std::unique_ptr<StateStore> GuardStore(StateStore& store, std::shared_ptr<SeparateGuard> guard);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_GUARDED_STORE_H_
