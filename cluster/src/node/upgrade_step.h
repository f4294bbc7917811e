// UpgradeStep decides when a node gives its state stores the present format (docs/operate/upgrade.md). That
// needs the node's own `final_level`, because a cluster that is new may have a database that is not.
// It also reports which nodes know derived idempotency keys, which came with the same level. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_UPGRADE_STEP_H_
#define QUERN_CLUSTER_SRC_NODE_UPGRADE_STEP_H_

#include <cstdint>

#include "member/node_context.h"
#include "quern/runtime/network_seat.h"

namespace quern::cluster {

class UpgradeStep {
 public:
  // Both must outlive it.
  UpgradeStep(NodeContext& node, NetworkSeat& seat) : node_(node), seat_(seat) {}

  void OnView();
  // Takes a level that is final in all datacenters.
  void OnFinalLevel(uint32_t level);

 private:
  NodeContext& node_;
  NetworkSeat& seat_;
  bool awaits_datacenters_ = node_.options.extension != nullptr;
  bool is_taken_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_UPGRADE_STEP_H_
