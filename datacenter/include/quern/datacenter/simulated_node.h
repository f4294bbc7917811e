// Starts a datacenter::Node without a thread, sockets or real time, for test kits. It is the
// counterpart of quern/cluster/simulated_node.h. Users never include this header.
//
// Single-threaded.

#ifndef QUERN_DATACENTER_SIMULATED_NODE_H_
#define QUERN_DATACENTER_SIMULATED_NODE_H_

#include <functional>
#include <memory>

#include "quern/cluster/simulated_node.h"
#include "quern/datacenter/node.h"

namespace quern::datacenter {

// Acts as cluster::StartSimulatedNode(). `joined` does not wait for the datacenter's record.
StatusOr<std::unique_ptr<Node>> StartSimulatedNode(System& system, NodeOptions options,
                                                   std::unique_ptr<cluster::SimulatedIo> io,
                                                   std::function<void(const Status&)> joined);

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SIMULATED_NODE_H_
