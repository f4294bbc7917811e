// FirstChoice decides by compare-and-set which state store a cluster without members gets. A member makes the
// cluster refuse another store, but a node that has passed its checks and has not joined yet is not seen. So it
// leaves a record, which counts until the view changes (docs/internals/stores.md).
//
// For a single thread, which all functions block.

#ifndef QUERN_NODE_SRC_STATE_STORE_FIRST_CHOICE_H_
#define QUERN_NODE_SRC_STATE_STORE_FIRST_CHOICE_H_

#include <cstdint>
#include <string>

#include "quern/cluster/control_plane.h"
#include "quern/cluster_node.h"
#include "quern/datacenter/internal/plane_epochs.h"

namespace quern::internal {

class FirstChoice {
 public:
  // The references must outlive it.
  FirstChoice(const ClusterNodeOptions& options, cluster::ControlPlane& plane, Duration timeout);

  // Records this node's store, whose id is 0 if it is the control plane. `sight` is from before the other checks.
  //   FAILED_PRECONDITION  Another node starts with another store.
  //   UNAVAILABLE          The record was not written; call it again.
  Status Settle(uint64_t store_id, const std::string& name, const PlaneEpochs::Sight& sight);

  // Removes the record after a start that has failed before it began to join, unless another node relies on it.
  void Withdraw();

 private:
  const ClusterNodeOptions& options_;
  cluster::ControlPlane& plane_;
  const Duration timeout_;
  const std::string key_;
  const uint64_t start_id_;
  bool may_have_written_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_FIRST_CHOICE_H_
