// The objects that all parts of a Node use. NodeImpl owns it, and creates it first.
//
// Any thread may use the options, the fence, the executor and the network. The view is for the
// executor only, except through IsMemberSince().

#ifndef QUERN_CLUSTER_SRC_NODE_NODE_CONTEXT_H_
#define QUERN_CLUSTER_SRC_NODE_NODE_CONTEXT_H_

#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "member/node_fence.h"
#include "process/exit_lock.h"
#include "process/process_identity.h"
#include "quern/cluster/node.h"
#include "quern/cluster/process_id.h"
#include "quern/remoting/asio_io.h"
#include "quern/support/scoped_executor.h"

namespace quern::cluster {

struct NodeContext {
  // Returns the previous view.
  ViewPtr ExchangeView(ViewPtr next) {
    const absl::MutexLock lock(&view_mutex);
    return std::exchange(view, std::move(next));
  }

  // Acts as Locator::IsMemberSince(). Thread-safe, because the reader of a reply calls it.
  bool IsMemberSince(const remoting::ProcessId& member, uint64_t view_version) {
    const absl::MutexLock lock(&view_mutex);
    return view != nullptr && view->version >= view_version && view->Find(member) != nullptr;
  }

  // Returns the other members and the outsiders.
  std::vector<remoting::PeerAddress> Peers() const {
    std::vector<remoting::PeerAddress> peers(outsiders.begin(), outsiders.end());
    for (const Member& member : view->members) {
      if (member.process_id != process_id) peers.push_back(member.peer());
    }
    return peers;
  }

  const NodeOptions options;
  NetworkPort& port;             // to the System; for the holder of its NetworkSeat
  const bool simulated = false;  // quern/cluster/simulated_node.h
  NodeFence fence{options.node_id, *options.clock};
  const ProcessIdentity process =
      simulated ? ProcessIdentity{.pid = OwnProcessIdentity().pid} : OwnProcessIdentity();
  const remoting::ProcessId process_id = NewProcessId(*options.random);
  const LivingNode living{process_id};
  const ExitLock exit_lock{options.exit_lock_folder, process_id, process};
  std::unique_ptr<remoting::AsioIo> io{};
  std::shared_ptr<support::ScopedExecutor> scoped_io{};  // for callbacks that may outlive `io`
  std::unique_ptr<remoting::Network> network{};
  ViewPtr view{};                               // the latest; null before the first
  absl::Mutex view_mutex{};                     // held for writing `view`
  std::set<remoting::PeerAddress> outsiders{};  // connected clients, and nodes of other datacenters
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_NODE_CONTEXT_H_
