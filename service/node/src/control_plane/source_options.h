// The options of the two control planes of a node. Pure functions.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_SOURCE_OPTIONS_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_SOURCE_OPTIONS_H_

#include "control_plane/control_plane_source.h"
#include "quern/cluster_node.h"

namespace quern::internal {

ControlPlaneSource::Options SourceOptionsOf(const ClusterNodeOptions& options, Logger& logger,
                                            NodeGuards& guards);
ControlPlaneSource::Options GlobalSourceOptionsOf(const ClusterNodeOptions& options, Logger& logger,
                                                  NodeGuards& guards);

// Returns the options of the region's store, which has the files and the replicas of the global control plane.
ControlPlaneSource::Options RegionSourceOptionsOf(const ClusterNodeOptions& options,
                                                  ControlPlaneSource::Options global);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_SOURCE_OPTIONS_H_
