// Looks at the records of another cluster on NATS without creating buckets for it. Users never include this
// header.

#ifndef QUERN_CLUSTER_INTERNAL_EXISTING_PLANE_H_
#define QUERN_CLUSTER_INTERNAL_EXISTING_PLANE_H_

#include <memory>

#include "quern/cluster/nats_control_plane.h"

namespace quern::cluster {

// Acts as NatsControlPlane::Connect(), but returns null if the cluster has no buckets, or if the user may not
// see them. Blocks the thread.
StatusOr<std::unique_ptr<ControlPlane>> ConnectToExistingPlane(NatsControlPlaneOptions options);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_INTERNAL_EXISTING_PLANE_H_
