// Carries erasures to the other datacenters, and takes theirs (docs/internals/stores.md). Executor only.

#ifndef QUERN_DATACENTER_SRC_NODE_ERASURE_PORT_H_
#define QUERN_DATACENTER_SRC_NODE_ERASURE_PORT_H_

#include "home/home_context.h"
#include "quern/runtime/internal/remote_erasures.h"
#include "router/home_finder.h"

namespace quern::datacenter {

// The references must be valid until the context's executor has stopped.
void ConnectErasures(quern::internal::RemoteErasures& erasures, const HomeFinder& finder,
                     HomeContext& context);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_NODE_ERASURE_PORT_H_
