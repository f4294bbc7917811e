// Starts a Node without a thread, sockets or real time, for quern::testing::TestCluster. Users never
// include this header.
//
// Such a node knows nothing about the process or the machine, so that a run does not depend on them.
//
// Single-threaded.

#ifndef QUERN_CLUSTER_SIMULATED_NODE_H_
#define QUERN_CLUSTER_SIMULATED_NODE_H_

#include <functional>
#include <memory>

#include "quern/cluster/node.h"
#include "quern/remoting/asio_io.h"
#include "quern/remoting/streams.h"

namespace quern::cluster {

// Replaces the I/O thread of a node.
class SimulatedIo : public remoting::AsioIo {
 public:
  // Runs the simulation until `done()`, in place of a blocked thread. Returns false after `limit`.
  virtual bool RunUntil(const std::function<bool()>& done, Duration limit) = 0;

  // Returns the wait of the node's gossip and streams, whose handles may outlive this object.
  // Without one the node has no gossip, and keeps a session with every member instead.
  virtual remoting::Streams::Wait NewWait() { return nullptr; }

  // Stands for the kernel in MembershipPort::ProcessIsGone().
  virtual bool HasExited(const Member& /*member*/) const { return false; }
};

// Listens and begins to join. Calls `joined` on the executor, unless the node is destroyed before.
// Both the result and the argument of `joined` fail as Node::Start().
StatusOr<std::unique_ptr<Node>> StartSimulatedNode(System& system, NodeOptions options,
                                                   std::unique_ptr<SimulatedIo> io,
                                                   std::function<void(const Status&)> joined);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SIMULATED_NODE_H_
