// The part of routers that higher modules need, and that users do not. Users never include this header.
// Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_ROUTER_ACCESS_H_
#define QUERN_RUNTIME_INTERNAL_ROUTER_ACCESS_H_

#include "quern/runtime/status.h"

namespace quern::internal {

class Cell;

// Returns OK unless the cell is a router of this process. A router also refuses each batch itself.
//   FAILED_PRECONDITION  It is one, and so cannot be a consumer of reliable delivery.
Status CheckTakesBatches(const Cell& cell);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_ROUTER_ACCESS_H_
