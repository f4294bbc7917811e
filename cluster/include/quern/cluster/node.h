// One process as a member of a cluster. It joins the view, renews its lease, serves its share of
// the grain directory, and delivers messages from its System to grains on any member.
//
//   ControlPlaneStateStore store(*states, *io, {.cluster = "shop"});  // shared by all nodes
//   quern::System system({.name = "shop", .state_store = &store});
//   quern::Status hosted = system.Host<Cart>();
//   quern::cluster::NodeOptions options;
//   options.cluster_id = "shop";
//   options.node_id = "node-1";
//   options.records = records;
//   options.leases = leases;
//   auto node = quern::cluster::Node::Start(system, options).value();
//   auto count = system.Grain<CartApi>("alice").Ask(Add{"tea"});  // on some member of the cluster
//   quern::Status left = node->Leave();
//
// Host all kinds before Start(), because the view tells other members what this one hosts. A System
// without a state_store can only host kinds without State; others fail with FAILED_PRECONDITION.
// All methods are thread-safe. The protocols run on the node's own I/O thread.

#ifndef QUERN_CLUSTER_NODE_H_
#define QUERN_CLUSTER_NODE_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/membership.h"
#include "quern/cluster/node_gossip_options.h"
#include "quern/cluster/view.h"
#include "quern/remoting/network.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/random.h"

namespace quern {
class System;
namespace remoting {
class Streams;
}
}  // namespace quern

namespace quern::cluster {

class NodeExtension;

struct NodeOptions {
  // Names are at most 255 bytes of UTF-8 without control characters.
  std::string cluster_id;
  std::string datacenter;          // empty outside a multi-datacenter system
  std::string node_id;             // unique among the live members of the cluster
  std::vector<std::string> roles;  // UTF-8
  // The HOST:PORT or unix:/PATH where this node listens (quern/remoting/asio_io.h). Port 0 picks a
  // free port. Other members reach the node there, unless it is 0.0.0.0 or [::]: then they get an
  // address of this machine, and the log says which one.
  std::string listen_address = "127.0.0.1:0";
  // The HOST:PORT that other members dial, if it differs from listen_address: behind NAT, or in a
  // container. Port 0 stands for the port that listen_address got. Empty: the same address.
  std::string advertised_address{};
  // Required to listen beyond this machine.
  remoting::SecurityOptions security{};
  // Both are required and must outlive the node. `leases` is a separate connection, so that nothing
  // delays a renewal.
  ControlPlane* records = nullptr;
  ControlPlane* leases = nullptr;
  LeaseTimes lease;
  // If true, a member is evicted at once when it says goodbye, or when this node shares its kernel and
  // learns from that that it has ended. Otherwise its lease has to run out.
  bool proof_of_exit = true;
  Duration join_timeout = std::chrono::seconds(30);
  // Called once, on the executor, when this node was evicted and serves nothing any more. To
  // continue, start another node on the same System and destroy this one, but not from inside the
  // callback. The callback may call Leave() and System::Stop().
  std::function<void(const Status& why)> on_evicted;
  Clock* clock = &SystemClock();
  Random* random = &SystemRandom();
  Logger* logger = nullptr;  // null: the System's logger
  remoting::WireOptions wire{};
  NodeGossipOptions gossip{};
  // The byte streams of gossip(), for listeners that outlive the node. Null: it makes its own. The
  // node attaches and detaches them; the links of network() are not for other Streams.
  std::shared_ptr<remoting::Streams> streams{};
  // "key=value", for GrainPlacement::labels.
  std::vector<std::string> labels{};
  // No grain of a new cluster is activated until so many nodes have joined; calls wait for that. After
  // the timeout the node logs a warning and places grains on the nodes that there are.
  int min_members = 1;
  Duration min_members_timeout = std::chrono::minutes(1);
  // How many grains this node gives up per second when another one has joined, or while it is drained.
  int moves_per_second = kMovesPerSecondDefault;
  // Sets GrainPlacement::disable_relocation for all kinds on this node.
  bool disable_relocation = false;
  // If set, a control plane that has lost writes ends this node like an eviction; otherwise the node
  // only claims nothing new. Called on the executor before on_evicted, and after a failed join. Run a
  // StoreRecovery (store_recovery.h) with the argument before the next node starts.
  std::function<void(const FormerStore&)> on_store_left = nullptr;
  // With on_store_left: the plane of a ControlPlaneStateStore, whose losses count as well.
  ControlPlane* states = nullptr;
  // With on_store_left: the result of that recovery. The join fails if the store is another one by then,
  // instead of taking it for a new one. With id 0 the node reads or creates the identity.
  StoreIdentity store = {};
  // The usual size of the cluster, of which a majority is a quorum (quern/quorum.h). 0: any size is.
  int expected_members = 0;
  // Declares that the members which are silent when this node starts have exited. It evicts them after
  // their lease, although they were so many that they might serve on each other's word for
  // `lease.outage_max`. If they do run, grains are active twice. Set it for one start only.
  bool silent_members_are_gone = false;
  // For quern/datacenter/node.h, which sets the extension (node_extension.h).
  uint32_t gateway_weight = 1;
  std::shared_ptr<NodeExtension> extension{};
  // With proof_of_exit: a member is also evicted at once when its connections are reset and its address
  // refuses new ones, if it has this option and listens on the address that it advertises. A firewall or
  // a sidecar can fake that, and its grains and locks then have two owners for the rest of its lease.
  bool trust_connection_resets = false;
  // The node holds the lock of a file in this folder, which is created if missing. A node in another pid
  // namespace, such as its successor in a restarted container, learns from it that this one has ended.
  std::string exit_lock_folder{};
  // As ClusterNodeOptions::final_level. With an extension, the datacenters decide it instead.
  uint32_t final_level = 0;
  // As silent_members_are_gone, but only for the processes with these ids, which the log names.
  std::vector<std::string> gone_members{};
  // Called on the executor with each view, once this cluster cannot return to the last release, even if other datacenters can.
  std::function<void()> on_no_rollback{};
};

// A member as other nodes see it.
struct MemberInfo {
  std::string node_id;
  remoting::PeerAddress address;
  uint64_t incarnation = 0;
  bool active = false;
  std::vector<std::string> kinds;
  bool drained = false;                     // it is not active, but stays
  bool departs = false;                     // it is on its way out of the view
  std::vector<KindPlacement> placements{};  // of its kinds that do not have the default
  std::vector<std::string> roles{};
  bool knows_homes =
      false;  // it respects homes that fail over, as each node with a datacenter does
  uint32_t gateway_weight = 1;
};

// A view, reduced to what higher layers need.
struct ViewInfo {
  uint64_t version = 0;
  uint64_t control_plane_incarnation = 0;
  std::vector<MemberInfo> members;  // in the order of joining
  bool is_coordinator = false;      // this node is the active member that joined first
  uint32_t level = 0;               // of the protocol, which all members speak
  uint64_t store_id = 0;            // of the control plane; no other cluster has the same
};

class Node {
 public:
  // Listens, joins the cluster, and returns once this node is active in the view. Blocks the
  // thread.
  //   INVALID_ARGUMENT     An option is invalid; the message names it.
  //   FAILED_PRECONDITION  This System already has a node (only one at a time), `security` does not
  //                        allow the address, or this node and a member cannot reach each other.
  //   UNAVAILABLE          The port is taken, or the control plane does not answer.
  //   ALREADY_EXISTS       A live member has that node id.
  //   DEADLINE_EXCEEDED    join_timeout has passed.
  static StatusOr<std::unique_ptr<Node>> Start(System& system, NodeOptions options);

  // Stops the node. Unless Leave() was called before, it looks like a crash to the other members.
  // Blocks the thread.
  virtual ~Node() = default;

  // Deactivates the grains here, leaves the view and closes the lease. OK if the node has left
  // already or was evicted. A second call waits for the first; after a failure it tries again.
  // Blocks the thread.
  //   UNAVAILABLE        The control plane did not answer. The node is still a member, or its lease
  //                      will run out.
  //   DEADLINE_EXCEEDED  As UNAVAILABLE, but the node may still leave. Returned at once when called
  //                      from an observer of views: the node leaves after the observer has
  //                      returned.
  virtual Status Leave() = 0;

  // As Leave(), but returns DEADLINE_EXCEEDED after `timeout`.
  virtual Status LeaveWithin(Duration timeout) {
    (void)timeout;
    return Leave();
  }

  // Stops placing grains and actors on this node, and waits until its grains have moved to other
  // nodes. It stays a member and answers. Grains stay if their relocation is disabled, or if no other
  // node hosts their kind. Blocks the thread.
  //   DEADLINE_EXCEEDED    Grains are left after `timeout`; they continue to move.
  //   UNAVAILABLE          The control plane did not answer.
  //   FAILED_PRECONDITION  The node has left, or was evicted.
  virtual Status Drain(Duration /*timeout*/) { return absl::UnimplementedError("drain"); }

  // Ends a drain, so that the node gets its share of the grains again. Fails as Drain().
  virtual Status Undrain() { return absl::UnimplementedError("undrain"); }

  // Begins to evict a member, as Membership::Down(). Blocks the thread, for a few seconds at most.
  virtual Status Down(std::string_view /*node_id*/, bool /*exited*/) {
    return absl::UnimplementedError("down");
  }

  // Returns the troubles that this node saw at the last renewal of its lease. Never waits. The gauges
  // quern_cluster_evictions_waiting and quern_cluster_members_unreachable count them.
  virtual MembershipHealth health() const { return {}; }

  // Returns the cluster's router, which Start() has installed in the System.
  virtual MessageRouter& router() = 0;

  // Calls `on_view` on the executor, with the current view and after every change.
  virtual void ObserveViews(std::function<void(const ViewInfo&)> on_view) = 0;

  virtual ViewInfo view() const = 0;
  virtual Executor& executor() = 0;
  virtual remoting::Network& network() = 0;

  // Returns this node's member of the cluster's gossip (docs/use/gossip/clusters.md): metadata, groups,
  // broadcasts, requests and streams. It stops when the node leaves, is evicted or is destroyed; its
  // calls then fail with UNAVAILABLE. Null only in a Node of another implementation.
  virtual std::shared_ptr<gossip::Gossip> gossip() { return nullptr; }
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_NODE_H_
