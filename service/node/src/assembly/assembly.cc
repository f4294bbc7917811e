#include "assembly/assembly.h"

#include <utility>

#include "assembly/subscription_lock.h"
#include "options/settings.h"
#include "quern/channel/limits.h"
#include "quern/channel/system_channels.h"
#include "quern/channel/system_topics.h"
#include "quern/erasure/internal/serve.h"
#include "quern/runtime/internal/foreign_stores.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/runtime/internal/step_calls.h"
#include "quern/runtime/internal/topic_bridge.h"
#include "quern/runtime/network_port.h"
#include "quern/schedule/internal/in_datacenter.h"
#include "quern/schedule/internal/wake_ups.h"
#include "state_store/region_store.h"

namespace quern::internal {
namespace {

void UseDurableStore(System& system, const StatusOr<std::shared_ptr<DurableStore>>& store) {
  Status used = store.status();
  if (store.ok() && *store != nullptr) {
    system.Service<SystemChannels>().SetDurableStore(*store);
    used = system.topics().SetDurableStore(*store);
  }
  if (used.ok()) return;
  system.logger().Log(LogLevel::kWarn, "durable channels and topics have no store on this node",
                      {{"why", used}});
}

cluster::NodeGossipOptions WithChannels(System& system, cluster::NodeGossipOptions options) {
  options.on_start = [&system, programs = std::move(options.on_start)](gossip::Gossip& gossip) {
    system.Service<SystemChannels>().Attach(gossip).IgnoreError();  // it logs each end that fails
    system.topics().Attach(gossip);
    if (programs) programs(gossip);
  };
  return options;
}

// Gives the subscriptions of a grain the home of that grain.
datacenter::HomeRule WithSubscriptions(datacenter::HomeRule rule) {
  if (rule == nullptr) return nullptr;
  return [rule = std::move(rule)](const GrainId& id) {
    return IsNamedKind(id.kind) ? rule(topic::SubscriberOf(id)) : rule(id);
  };
}

}  // namespace

datacenter::HomeStateStoreOptions HomeStateOptionsFrom(const ClusterNodeOptions& options,
                                                       Logger& logger) {
  return {.cluster = options.cluster,
          .writer = options.node,
          .mirror_every = options.mirror_every,
          .logger = &logger,
          .datacenter = options.datacenter,
          .region = StoreRegionOf(options)};
}

void PrepareSystem(System& system, const ClusterNodeOptions& options,
                   const StatusOr<std::shared_ptr<DurableStore>>& queues, bool has_global_states) {
  // With a lease that can end, the System activates no grain on its own while the node joins.
  system.network_port().SetServingUntil(kNever - Duration(1));
  UseDurableStore(system, queues);
  system.topics().SetNameClaims(SubscriptionLocks(system));
  if (!options.datacenter.empty() && !options.local_subscriptions) system.topics().NoteDatacenter();
  if (options.home != nullptr && !options.datacenter.empty())
    system.Service<ForeignStores>().NoteHomeRule();
  if (!options.datacenter.empty()) system.Service<schedule::InDatacenter>().is_set = true;
  ServeErasures(system);
  if (has_global_states) system.Service<ScheduleHomesSlot>().Enable();
  system.Service<StopOfSteps>().patience = options.stop_handler_timeout;
  if (options.stop_handler_timeout > kFeedFinishTimeout) {
    system.Service<SystemChannels>().SetFeedFinishTimeout(options.stop_handler_timeout);
  }
}

Status HostKinds(System& system, const ClusterNodeOptions& options) {
  for (const HostedKind& kind : options.kinds) {
    if (Status hosted = kind(system); !hosted.ok()) return hosted;
  }
  schedule::WatchOwnStores(system, /*in_cluster=*/true);
  return topic::HostGrainSubscriptions(system);
}

datacenter::NodeOptions NodeOptionsFrom(System& system, const ClusterNodeOptions& options,
                                        const NodeStores& stores) {
  datacenter::NodeOptions node;
  node.cluster.cluster_id = options.cluster;
  node.cluster.datacenter = options.datacenter;
  node.cluster.node_id = options.node;
  node.cluster.roles = options.roles;
  node.cluster.labels = options.labels;
  node.cluster.min_members = options.min_members;
  node.cluster.expected_members = options.expected_members;
  node.cluster.min_members_timeout = options.min_members_timeout;
  node.cluster.moves_per_second = options.moves_per_second;
  node.cluster.disable_relocation = options.disable_relocation;
  node.cluster.records = stores.records;
  node.cluster.leases = stores.leases;
  node.cluster.lease = LeaseOf(options.lease, options.outage_max);
  node.cluster.gone_members = options.gone_members;
  node.cluster.proof_of_exit = options.proof_of_exit;
  node.cluster.trust_connection_resets = options.trust_connection_resets;
  node.cluster.join_timeout = options.join_timeout;
  node.cluster.wire = options.wire;
  node.cluster.gossip = WithChannels(system, options.gossip);
  node.global = stores.global;
  node.topics = [&topics = system.topics()](BridgeHost host) {
    return topics.OpenBridge(std::move(host));
  };
  node.home = WithSubscriptions(options.home);
  node.homes.mirror = stores.mirror;
  node.region = options.region;
  node.zone = options.zone;
  node.labels = options.datacenter_labels;
  node.cluster.gateway_weight = options.gateway_weight;
  node.final_level = node.cluster.final_level = static_cast<uint32_t>(options.final_level);
  node.homes.claims = true;
  node.homes.store_region = StoreRegionOf(options);
  node.homes.successors = options.successors;
  node.homes.failover_after = options.failover_after;
  node.homes.recovers = options.recover_control_plane;
  return node;
}

}  // namespace quern::internal
