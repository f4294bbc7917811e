// The functions that create nodes.

#include "quern/cluster/node.h"

#include <functional>
#include <memory>
#include <utility>

#include "node/node_impl.h"
#include "node/node_options.h"
#include "quern/runtime/system.h"

namespace quern::cluster {

StatusOr<std::unique_ptr<Node>> Node::Start(System& system, NodeOptions options) {
  if (Status status = Validate(options); !status.ok()) return status;
  if (options.logger == nullptr) options.logger = &system.logger();
  auto node = std::make_unique<NodeImpl>(system, std::move(options));
  if (Status status = node->Start(); !status.ok()) return status;
  return node;
}

StatusOr<std::unique_ptr<Node>> StartSimulatedNode(System& system, NodeOptions options,
                                                   std::unique_ptr<SimulatedIo> io,
                                                   std::function<void(const Status&)> joined) {
  if (Status status = Validate(options); !status.ok()) return status;
  if (options.logger == nullptr) options.logger = &system.logger();
  auto node = std::make_unique<NodeImpl>(system, std::move(options), std::move(io));
  if (Status status = node->StartSimulated(std::move(joined)); !status.ok()) return status;
  return node;
}

}  // namespace quern::cluster
