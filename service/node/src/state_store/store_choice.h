// Refuses a setting of the state store that would hide the state which a cluster has. The control plane
// has a note of the database that its cluster uses. For a single thread, which all functions block.

#ifndef QUERN_NODE_SRC_STATE_STORE_STORE_CHOICE_H_
#define QUERN_NODE_SRC_STATE_STORE_STORE_CHOICE_H_

#include <cstdint>
#include <string>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/internal/stored_grains.h"
#include "quern/cluster_node.h"
#include "quern/datacenter/internal/plane_epochs.h"
#include "quern/runtime/state_catalog.h"
#include "state_store/first_choice.h"

namespace quern::internal {

struct StoreChoice {
  // Succeeds unless the cluster has used a database.
  //   FAILED_PRECONDITION  It has; the message says how to continue.
  Status ConfirmControlPlane() const;

  // Notes the database, unless the cluster has its state elsewhere. `sight` is from before this call.
  //   FAILED_PRECONDITION  It has, or nodes with the former setting may run.
  Status ConfirmDatabase(StateCatalog& database, uint64_t store_id,
                         const PlaneEpochs::Sight& sight) const;

  const ClusterNodeOptions& options;  // for what an operator has accepted
  cluster::ControlPlane& plane;
  std::string cluster;
  Duration timeout;
  std::string option;           // with its variable
  std::string database_name;    // empty if none is set
  std::string migrate;          // the command, without --from and --to
  std::string own_store;        // the argument that names the store of the control plane
  bool has_state_file = false;  // `embedded` has kept state in SQLite
  bool plane_is_durable = true;
  std::string region = {};  // for the store of a region; RegionStore checks what that would hide
  bool is_global = false;
  FirstChoice* first = nullptr;  // null for the global states, and for an embedded control plane
};

// Returns true if the control plane has states of grains.
StatusOr<bool> HasStates(cluster::ControlPlane& plane, const std::string& cluster,
                         Duration timeout);

// Returns true if the database has states of grains: of that kind, or for "" of any.
StatusOr<bool> HasStates(StateCatalog& database, Duration timeout, const std::string& kind = "");

// Succeeds if both stores show that no restore or import into them is unfinished, and that no migration has left them.
//   FAILED_PRECONDITION  One shows that.
//   UNAVAILABLE          A store has not answered for `timeout`.
Status CheckRestoresAreComplete(const cluster::internal::StoredGrains& stores, Duration timeout);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_STORE_CHOICE_H_
