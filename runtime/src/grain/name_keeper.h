// The NameKeeper of a system, for its activations.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_NAME_KEEPER_H_
#define QUERN_RUNTIME_SRC_GRAIN_NAME_KEEPER_H_

#include <memory>

#include "quern/runtime/internal/named_kind.h"

namespace quern::internal {

class Activation;

// Returns null outside a cluster.
std::shared_ptr<NameKeeper> KeeperOf(const Activation& activation);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_NAME_KEEPER_H_
