// The examples in the headers of nodes, datacenters and the providers that a program links.

#include <gtest/gtest.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <string>
#include <utility>

#include "quern/cluster/client.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/node.h"
#include "quern/cluster_client.h"
#include "quern/cluster_node.h"
#include "quern/datacenter/client.h"
#include "quern/datacenter/node.h"
#include "quern/datacenter/registry.h"
#include "quern/gossip/gossip.h"
#include "quern/quern.h"

namespace node_examples {

using quern::GrainId;
using quern::cluster::ControlPlane;
using quern::cluster::ControlPlaneStateStore;

struct Add {
  std::string item;
};
struct CartApi : quern::Protocol<int(Add)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : quern::Grain<CartApi> {
  quern::StatusOr<int> On(const Add&) { return count.SaveThen(++*count); }
  quern::State<int> count{this};
};

// ---- cluster/events.h

TEST(ClusterEventsExample, NoNodeIsEvictedOutsideACluster) {
  quern::System system("shop");
  auto evictions = system.events().Subscribe<quern::cluster::MemberEvicted>().value();
  EXPECT_FALSE(evictions.TryNext().has_value());
}

// ---- cluster_node.h

namespace program {

int main() {
  auto node = quern::ClusterNode::Start({.cluster = "shop",
                                         .control_plane = "nats://10.0.0.5:4222",
                                         .kinds = {quern::KindOf<Cart>()}});
  if (!node.ok()) {
    std::cerr << node.status().message() << "\n";
    return 1;
  }
  auto count = (*node)->Grain<CartApi>("alice").Ask(Add{"tea"});  // wherever it is active
  return (*node)->RunUntilSignal().ok() ? 0 : 1;                  // until SIGTERM or Ctrl-C
}

}  // namespace program

void Configure(const std::string& listen_flag) {
  auto options = quern::ClusterNode::FromEnvironment({.cluster = "shop"});
  if (options.ok() && !listen_flag.empty()) options->listen = listen_flag;
}

// ---- cluster/node.h

quern::Status Join(ControlPlane* states, ControlPlane* records, ControlPlane* leases,
                   quern::Executor* io) {
  ControlPlaneStateStore store(*states, *io, {.cluster = "shop"});  // shared by all nodes
  quern::System system({.name = "shop", .state_store = &store});
  quern::Status hosted = system.Host<Cart>();
  quern::cluster::NodeOptions options;
  options.cluster_id = "shop";
  options.node_id = "node-1";
  options.records = records;
  options.leases = leases;
  auto node = quern::cluster::Node::Start(system, options).value();
  auto count = system.Grain<CartApi>("alice").Ask(Add{"tea"});  // on some member of the cluster
  quern::Status left = node->Leave();
  return hosted.ok() ? left : hosted;
}

// ---- datacenter/node.h and datacenter/client.h

struct Batch {};
struct GetTotals {};
struct AirportApi : quern::Protocol<int(Batch), int(GetTotals)> {
  static constexpr std::string_view kKind = "airport";
};
struct ReaderArguments {
  std::string file;
};
struct ReaderApi : quern::Protocol<int(Batch)> {
  static constexpr std::string_view kKind = "reader";
  using Arguments = ReaderArguments;
};

std::string HomeOf(const std::string& key) { return key < "M" ? "us-east" : "us-west"; }

void JoinDatacenter(quern::System& system, const quern::cluster::NodeOptions& cluster,
                    ControlPlane* global_plane, const Batch& batch,
                    const ReaderArguments& arguments) {
  quern::datacenter::NodeOptions options;
  options.cluster = cluster;  // with its .datacenter = "us-west"
  options.global = global_plane;
  options.home = [](const GrainId& id) { return HomeOf(id.key); };
  auto node = quern::datacenter::Node::Start(system, options);
  auto total = system.Grain<AirportApi>("ORD").Ask(batch);  // in us-east, if that is its home
  auto reader = system.InDatacenter("us-east").Spawn<ReaderApi>("reader", arguments);
}

quern::datacenter::HomeOptions FailOver(quern::datacenter::NodeOptions& options) {
  quern::datacenter::HomeOptions homes;
  homes.claims = true;
  homes.successors = {"us-east", "us-west"};
  options.homes = homes;
  return homes;
}

void ChooseHomes() {
  using Account = Cart;
  using Cache = Cart;
  quern::ClusterNodeOptions options;
  options.kinds = {quern::KindOf<Account>({.placement = {.scope = quern::GrainScope::kGlobal}}),
                   quern::KindOf<Cache>({.placement = {.scope = quern::GrainScope::kDatacenter}})};
  options.home = [](const quern::GrainId& id) { return id.key.starts_with("DE") ? "eu-west" : ""; };
}

void Choose(quern::System& system) {
  quern::Datacenter europe = system.In({.region = "eu"});  // the nearest one there
  quern::Datacenter idle_gpus =
      system.In({.labels = {"gpu=yes"}, .prefer = quern::Prefer::kLeastLoaded});
}

void Connect(ControlPlane* plane, const quern::datacenter::HomeRule& rule,
             const ReaderArguments& arguments) {
  quern::System system("launcher");
  quern::datacenter::ClientOptions options;
  options.cluster_id = "flights";
  options.global = plane;
  options.home = rule;
  auto client = quern::datacenter::Client::Connect(system, options);
  auto reader = system.InDatacenter("us-west").Spawn<ReaderApi>("reader", arguments);
  auto totals = system.Grain<AirportApi>("ORD").Ask(GetTotals());
}

// ---- cluster_client.h and cluster/client.h

int CallFromOutside(const ReaderArguments& arguments) {
  auto client = quern::ClusterClient::Connect(
      {.cluster = "shop", .nodes = {"10.0.0.5:7000", "10.0.0.6:7000"}, .key_file = "web.keys"});
  if (!client.ok()) {
    std::cerr << client.status().message() << "\n";
    return 1;
  }
  auto count = (*client)->Grain<CartApi>("alice").Ask(Add{"tea"});
  auto reader = (*client)->OnNode("web-2").Spawn<ReaderApi>("reader", arguments);
  auto found = (*client)->Find<ReaderApi>("//web-2/reader");
  return 0;
}

void CallWithASystem() {
  quern::System system("web");
  auto client = quern::cluster::Client::Connect(
      system, {.cluster_id = "shop", .nodes = {"10.0.0.5:7000", "10.0.0.6:7000"}});
  auto count = system.Grain<CartApi>("alice").Ask(Add{"tea"});
}

// ---- cluster/node_gossip_options.h, docs/use/gossip/clusters.md

struct Ping {
  int number = 0;
};
struct Invalidate {
  std::string url;
};
struct Cache {
  void Erase(const std::string& /*url*/) {}
} cache;

void AnswerPings(quern::ClusterNodeOptions& options) {
  options.gossip.on_start = [](quern::gossip::Gossip& gossip) {
    gossip.On<Ping>([](const Ping& ping) { return ping.number + 1; });
  };
}

TEST(NodeGossipExample, Broadcasts) {
  quern::ClusterNodeOptions options{.cluster = "shop", .roles = {"web"}};
  options.gossip.on_start = [](quern::gossip::Gossip& gossip) {
    gossip.On<Invalidate>([](const Invalidate& page) { cache.Erase(page.url); });
  };
  auto node = quern::ClusterNode::Start(options).value();
  quern::Status sent = node->gossip()->Broadcast(Invalidate{"/prices"});
  EXPECT_EQ(sent, quern::Status());
}

// ---- datacenter/registry.h

void Find(const quern::datacenter::Registry::Options& options, ControlPlane& global_plane,
          quern::Executor& executor, quern::Clock& clock, quern::Random& random,
          quern::Logger& logger) {
  using quern::StatusOr;
  using quern::datacenter::DatacenterInfo;
  using quern::datacenter::Registry;
  Registry registry(options, global_plane, executor, clock, random, logger);
  registry.Start();
  StatusOr<DatacenterInfo> west = registry.Find("us-west");  // an error if it cannot be used
}

}  // namespace node_examples
