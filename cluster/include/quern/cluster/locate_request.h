// The request of a program outside a cluster to find a grain, and its answer.
//
//   network.CallSystem(node, LocateRequestFor(id, stale), timeout, [id](const auto& answer) {
//     const StatusOr<Location> location = LocatedAt(id, answer);
//   });
//
// Pure functions.

#ifndef QUERN_CLUSTER_LOCATE_REQUEST_H_
#define QUERN_CLUSTER_LOCATE_REQUEST_H_

#include "quern/cluster/location_cache.h"
#include "quern/remoting/network.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// Returns the request. `stale` is the epoch of a location that was found to be wrong (zero: none).
remoting::SystemBody LocateRequestFor(const GrainId& id, const Epoch& stale);

// The type of the same request for NodeExtension::LocateForLastHandler(). Older gateways refuse it.
inline constexpr char kLocateForLastHandlerType[] = "quern.cluster.LocateForLastHandler";

// Returns the location in the answer, or the reason why the grain was not activated.
//   DATA_LOSS  The answer cannot be parsed.
StatusOr<Location> LocatedAt(const GrainId& id, const StatusOr<remoting::SystemBody>& answer);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_LOCATE_REQUEST_H_
