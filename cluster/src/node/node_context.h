// The objects that all parts of a Node use. NodeImpl owns it, and creates it first.
//
// Any thread may use the options, the fence, the executor and the network. The view is for the
// executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_NODE_CONTEXT_H_
#define QUERN_CLUSTER_SRC_NODE_NODE_CONTEXT_H_

#include <memory>
#include <set>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "node/node_fence.h"
#include "node/process_identity.h"
#include "quern/cluster/node.h"
#include "quern/cluster/process_id.h"
#include "quern/remoting/asio_io.h"

namespace quern::cluster {

// An executor that callbacks of other threads may use after its owner is gone: once Cut() has been
// called, closures are dropped.
//
//   const std::shared_ptr<ScopedExecutor> scoped = ..;      // shared with the callbacks
//   port.Activate(id, epoch, [scoped, done](auto info) {      // on a worker, perhaps much later
//     scoped->Post([done, info] { done(info); });
//   });
//
// Thread-safe.
class ScopedExecutor {
 public:
  explicit ScopedExecutor(Executor& executor) : executor_(&executor) {}

  // Posts while holding the lock, so that no thread is inside the executor once Cut() has returned.
  void Post(Executor::Closure closure) {
    absl::MutexLock lock(&mutex_);
    if (executor_ != nullptr) executor_->Post(std::move(closure));
  }

  void Cut() {
    absl::MutexLock lock(&mutex_);
    executor_ = nullptr;
  }

 private:
  absl::Mutex mutex_;
  Executor* executor_ ABSL_GUARDED_BY(mutex_);
};

struct NodeContext {
  const NodeOptions options;
  NetworkPort& port;             // to the System; for the holder of its NetworkSeat
  const bool simulated = false;  // quern/cluster/simulated_node.h
  NodeFence fence{options.node_id, *options.clock};
  const ProcessIdentity process =
      simulated ? ProcessIdentity{.pid = OwnProcessIdentity().pid} : OwnProcessIdentity();
  const remoting::ProcessId process_id = NewProcessId(*options.random);
  const LivingNode living{process_id};
  std::unique_ptr<remoting::AsioIo> io{};
  std::shared_ptr<ScopedExecutor> scoped_io{};  // of `io`, for callbacks that may outlive the node
  std::unique_ptr<remoting::Network> network{};
  ViewPtr view{};                               // the latest; null before the first
  std::set<remoting::PeerAddress> outsiders{};  // connected clients, and nodes of other datacenters
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_NODE_CONTEXT_H_
