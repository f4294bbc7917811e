// Keeps a datacenter that starts off any other global control plane than the one that it has used. It would
// take that for its own after a loss of writes, and run the global grains a second time
// (docs/internals/datacenters.md). Users never include this header.

#ifndef QUERN_DATACENTER_INTERNAL_GLOBAL_STORE_CHECK_H_
#define QUERN_DATACENTER_INTERNAL_GLOBAL_STORE_CHECK_H_

#include "quern/datacenter/node.h"

namespace quern::datacenter {

// Returns OK if the node may use its global control plane, and stores an operator's acceptance. Blocks the
// thread, before a refusal by a running node for three renewals.
//   FAILED_PRECONDITION  The store has another id than the datacenter has noted, and is not accepted.
//                        Or a node of another datacenter runs on another store.
//                        Or the first datacenter keeps the global states in another sort of store.
//   UNAVAILABLE          A control plane has not answered within the timeout for joining.
Status CheckGlobalStore(const NodeOptions& options);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_INTERNAL_GLOBAL_STORE_CHECK_H_
