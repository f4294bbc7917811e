// UpgradeStep decides when an upgrade is final, so that the node may store formats that the last release cannot read
// (docs/operate/upgrade.md). Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_UPGRADE_STEP_H_
#define QUERN_CLUSTER_SRC_NODE_UPGRADE_STEP_H_

#include <algorithm>
#include <cstdint>

#include "member/node_context.h"
#include "quern/cluster/limits.h"
#include "quern/runtime/network_seat.h"

namespace quern::cluster {

class UpgradeStep {
 public:
  // Both must outlive it.
  UpgradeStep(NodeContext& node, NetworkSeat& seat) : node_(node), seat_(seat) {}

  // Without datacenters, a level is final by the option, or because no member has ever spoken a lower one.
  void OnView() {
    const View& view = *node_.view;
    const uint32_t accepted = std::max(node_.options.final_level, view.lowest_level);
    const uint32_t level = std::min(view.Level(), accepted);
    if (level >= kProtocolLevelMax && node_.options.on_no_rollback) node_.options.on_no_rollback();
    OnFinalLevel(node_.options.extension == nullptr ? level : 0);
  }

  // Takes a level that is final in all datacenters.
  void OnFinalLevel(uint32_t level) {
    final_level_ = std::max(final_level_, level);
    seat_.SetUpgradeIsFinal(final_level_ >= kProtocolLevelMax);
  }

 private:
  NodeContext& node_;
  NetworkSeat& seat_;
  uint32_t final_level_ = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_UPGRADE_STEP_H_
