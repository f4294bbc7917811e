// The steps that make a node of a System. ClusterNode and TestCluster both take them, so an option that
// is applied here has the same effect in production and in a test. Each of the two adds its
// surroundings: threads, sockets, keys and servers, or their simulation.
//
// The options must be complete, with the names of the cluster and the node. Owner only.

#ifndef QUERN_NODE_SRC_ASSEMBLY_ASSEMBLY_H_
#define QUERN_NODE_SRC_ASSEMBLY_ASSEMBLY_H_

#include <cstdint>
#include <memory>

#include "quern/channel/durable_store.h"
#include "quern/cluster_node.h"
#include "quern/datacenter/home_state_store.h"
#include "quern/datacenter/node.h"

namespace quern::internal {

struct NodeStores {
  cluster::ControlPlane* records = nullptr;
  cluster::ControlPlane* leases = nullptr;
  cluster::ControlPlane* global = nullptr;  // null without datacenters
  datacenter::HomeMirror* mirror = nullptr;
};

// Returns the options of the store for global grains, without its connections.
datacenter::HomeStateStoreOptions HomeStateOptionsFrom(const ClusterNodeOptions& options,
                                                       Logger& logger);

// Prepares a new System for HostKinds(). `queues` is the store of durable channels and topics, and may
// be null. An error in it is only logged, because most programs need no such store.
// `has_global_states` says that the state of global grains is kept in the global control plane.
void PrepareSystem(System& system, const ClusterNodeOptions& options,
                   const StatusOr<std::shared_ptr<DurableStore>>& queues, bool has_global_states);

// Hosts the kinds in their order, until one fails.
Status HostKinds(System& system, const ClusterNodeOptions& options);

// Returns the options for a join, which also connects the channels and topics of `system`.
datacenter::NodeOptions NodeOptionsFrom(System& system, const ClusterNodeOptions& options,
                                        const NodeStores& stores);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_ASSEMBLY_ASSEMBLY_H_
