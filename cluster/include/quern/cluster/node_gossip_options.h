// The options of the gossip of a node (docs/use/gossip/clusters.md). The name, the tags, the addresses and
// the keys are those of the node.
//
//   options.gossip.on_start = [](quern::gossip::Gossip& gossip) {
//     gossip.On<Ping>([](const Ping& ping) { return ping.number + 1; });
//   };
//
// Plain values.

#ifndef QUERN_CLUSTER_NODE_GOSSIP_OPTIONS_H_
#define QUERN_CLUSTER_NODE_GOSSIP_OPTIONS_H_

#include <functional>

#include "quern/gossip/timing.h"

namespace quern::gossip {
class Gossip;
}

namespace quern::cluster {

struct NodeGossipOptions {
  // Sets handlers and metadata before any peer knows the member. It runs on the thread that starts the
  // node: for a ClusterNode, again after each eviction, because the node then is a new member.
  std::function<void(gossip::Gossip&)> on_start{};
  gossip::Timing timing{};
  bool inbox = false;  // keeps messages without a handler for Gossip::Receive()
  // Uses no UDP. Otherwise the node also listens for UDP on the number of its TCP port.
  bool streams_only = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_NODE_GOSSIP_OPTIONS_H_
