// Runs the node's TopicBridge: tells it which member is the bridge and where the other datacenters are, and
// moves its packets (docs/internals/wire.md). Executor only.

#ifndef QUERN_DATACENTER_SRC_NODE_TOPIC_PORT_H_
#define QUERN_DATACENTER_SRC_NODE_TOPIC_PORT_H_

#include <memory>
#include <string>
#include <vector>

#include "base/message_table.h"
#include "quern/cluster/node.h"
#include "quern/datacenter/registry.h"
#include "quern/runtime/internal/topic_bridge.h"

namespace quern::datacenter {

class TopicPort {
 public:
  // The references must outlive this object, and `messages` must dispatch nothing after its end.
  TopicPort(const internal::TopicBridge::Factory& open, remoting::Network& network,
            MessageTable& messages, Executor& executor, Random& random);

  void OnView(const cluster::ViewInfo& view);
  void OnDatacenters(const std::vector<DatacenterInfo>& datacenters);

 private:
  const remoting::NodeIdentity self_;
  const std::unique_ptr<internal::TopicBridge> bridge_;
  internal::BridgeLayout layout_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_NODE_TOPIC_PORT_H_
