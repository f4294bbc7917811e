// A datacenter keeps its records under its name, apart from those that its cluster had without datacenters. An
// AddedDatacenter refuses a first start that would hide state because that name was added, changed or removed.
// For a single thread, which it blocks.

#ifndef QUERN_NODE_SRC_STATE_STORE_ADDED_DATACENTER_H_
#define QUERN_NODE_SRC_STATE_STORE_ADDED_DATACENTER_H_

#include <string>

#include "control_plane/control_plane_source.h"
#include "quern/cluster_node.h"

namespace quern::internal {

struct AddedDatacenter {
  // Succeeds if the datacenter has run before, has states, or hides none, or if an operator has accepted that.
  //   FAILED_PRECONDITION  The control plane, the database or the data folder shows states that it would hide.
  //   UNAVAILABLE          A store has not answered within the timeout for joining.
  Status Confirm() const;

  const ClusterNodeOptions& options;
  ControlPlaneSource& source;
  cluster::ControlPlane& own;     // a connection of `source`
  cluster::ControlPlane* global;  // null if the node has no datacenter
  StateCatalog* database;         // of the datacenter; may be null
  std::string global_database;    // its name; may be empty
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_ADDED_DATACENTER_H_
