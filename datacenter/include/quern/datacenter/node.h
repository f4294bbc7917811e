// One process as a member of a cluster that is one of several datacenters. In addition to
// cluster::Node, it maintains the datacenter's record in the global control plane (written by the
// cluster's coordinator, watched by two relays), calls grains that live in other datacenters, and
// spawns actors there.
//
//   quern::datacenter::NodeOptions options;
//   options.cluster = cluster;  // with its .datacenter = "us-west"
//   options.global = global_plane;
//   options.home = [](const GrainId& id) { return HomeOf(id.key); };
//   auto node = quern::datacenter::Node::Start(system, options);
//   auto total = system.Grain<AirportApi>("ORD").Ask(batch);  // in us-east, if that is its home
//   auto reader = system.InDatacenter("us-east").Spawn<ReaderApi>("reader", arguments);
//
// A home that follows from the rule alone needs no lease, but never fails over. The home of a global
// grain does (homes.h). Calls to a datacenter that cannot be used fail at once with UNAVAILABLE and a
// reason:
//   dc_unreachable  None of its gateways answers.
//   dc_stale        Its record has not been renewed for the length of a lease.
//   dc_draining     It is draining or inactive.
//
// Thread-safe.

#ifndef QUERN_DATACENTER_NODE_H_
#define QUERN_DATACENTER_NODE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/node.h"
#include "quern/datacenter/homes.h"
#include "quern/datacenter/registry.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/topic_bridge.h"

namespace quern::datacenter {

// Returns the home datacenter of a grain. A pure function, the same on every node; called on any
// worker.
using HomeRule = std::function<std::string(const GrainId&)>;

// A datacenter notes which global control plane it uses, and refuses any other.
struct GlobalStoreOptions {
  std::string accepted_id = {};  // as ClusterNodeOptions::accept_global_store
  std::string place = {};        // its address without secrets, which stands for an empty store
  // The sort of store that has the global states. The first datacenters must agree on it. Empty: any.
  std::string states_in = {};
  bool is_durable = true;   // false: each run has a new one, so none is noted
  bool is_checked = false;  // the caller has compared it with the note
};

struct NodeOptions {
  cluster::NodeOptions cluster;             // `datacenter` is required
  cluster::ControlPlane* global = nullptr;  // required; outlives the node
  HomeRule home;                            // empty: see HomeOptions::claims
  std::string region;
  std::string zone;
  std::vector<std::string> labels{};  // "key=value", for DatacenterChoice::labels
  HomeOptions homes{};
  internal::TopicBridge::Factory topics{};  // empty: topics stay in this datacenter
  // The connection of a HomeStateStore to the global control plane, if it is not `global`. It outlives
  // the node. Its losses count as well, and it is usable again after a recovery.
  cluster::ControlPlane* global_states = nullptr;
  uint32_t final_level = 0;  // as ClusterNodeOptions::final_level
  GlobalStoreOptions global_store{};
};

class Node {
 public:
  // Starts the node like cluster::Node::Start(). Also waits until this datacenter's record is in
  // the global control plane. ALREADY_EXISTS: another cluster runs with the name of this datacenter.
  // FAILED_PRECONDITION: the datacenter has used another global control plane, or running nodes do.
  static StatusOr<std::unique_ptr<Node>> Start(System& system, NodeOptions options);

  virtual ~Node() = default;

  // Leaves like cluster::Node::Leave(). The last member marks the datacenter inactive.
  virtual Status Leave() = 0;

  // Leaves like cluster::Node::LeaveWithin().
  virtual Status LeaveWithin(Duration timeout) {
    (void)timeout;
    return Leave();
  }

  // Returns all known datacenters, including this one.
  virtual std::vector<DatacenterInfo> Datacenters() const = 0;

  virtual cluster::Node& cluster() = 0;

  // Returns the homes that can fail over, ordered by name.
  virtual std::vector<HomeInfo> Homes() const { return {}; }

  // Returns the records of the datacenters, to label or drain them. Null only in a Node of another
  // implementation.
  virtual Registry* registry() { return nullptr; }
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_NODE_H_
