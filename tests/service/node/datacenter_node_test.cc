#include "quern/datacenter/node.h"

#include <string>
#include <thread>
#include <vector>

#include "../../cluster/node_test_kit.h"
#include "quern/ask_many.h"

namespace quern::datacenter {
namespace {

using DatacenterNodeTest = cluster::NodeTest;

DatacenterState StateOfTheOnlyOne(const Node& node) {
  const std::vector<DatacenterInfo> all = node.Datacenters();
  EXPECT_EQ(all.size(), 1u);
  return all.empty() ? DatacenterState::kRegistered : all.front().state;
}

TEST_F(DatacenterNodeTest, ADatacenterStaysActiveIfItsNodeCannotLeave) {
  lease_ = cluster::LeaseTimes().DividedBy(10);
  cluster::EmbeddedStore global(*store_io_, SeededRandom(8));
  const auto plane = global.Connect("west", *store_io_);
  cluster::Peer& peer = MakePeer();
  NodeOptions options;
  options.cluster = OptionsFor(peer);
  options.cluster.datacenter = "west";
  options.global = plane.get();
  const auto node = Node::Start(*peer.system, std::move(options)).value();
  ASSERT_EQ(StateOfTheOnlyOne(*node), DatacenterState::kActive);

  store_->CutOff(peer.id, true);
  const Status left = node->Leave();
  store_->CutOff(peer.id, false);

  EXPECT_TRUE(absl::IsUnavailable(left)) << left;
  const Time patience = TimeAfter(SystemClock().Now(), cluster::kPatience);
  while (StateOfTheOnlyOne(*node) != DatacenterState::kActive) {
    ASSERT_LT(SystemClock().Now(), patience);
    std::this_thread::yield();
  }
}

TEST_F(DatacenterNodeTest, AskManyReachesEachGrainInItsHome) {
  cluster::EmbeddedStore global(*store_io_, SeededRandom(8));
  const auto plane = global.Connect("both", *store_io_);
  cluster::EmbeddedStore second(*store_io_, SeededRandom(9));
  std::vector<std::unique_ptr<cluster::EmbeddedControlPlane>> planes;
  std::vector<std::unique_ptr<Node>> nodes;
  for (const char* name : {"west", "east"}) {
    cluster::Peer& added = MakePeer();
    NodeOptions options;
    options.cluster = OptionsFor(added);
    options.cluster.datacenter = name;
    options.cluster.records = options.cluster.leases =
        planes.emplace_back((nodes.empty() ? *store_ : second).Connect(name, *store_io_)).get();
    options.global = plane.get();
    options.home = [](const GrainId& id) { return id.key.substr(0, id.key.find('/')); };
    nodes.push_back(Node::Start(*added.system, std::move(options)).value());
  }
  std::vector<Ref<cluster::CounterApi>> grains;
  for (const char* key : {"west/1", "west/2", "east/1", "north/1"})
    grains.push_back(peer(1).Counter(key));
  const Time patience = TimeAfter(SystemClock().Now(), cluster::kPatience);
  while (!peer(1).Where("west/1").ok()) ASSERT_LT(SystemClock().Now(), patience);

  for (int round = 0; round < 2; ++round) {  // the second one knows the locations
    std::vector<std::string> nodes_asked;
    for (const auto& answer : AskMany(grains, std::string("where"), cluster::kPatience)) {
      nodes_asked.push_back(answer.value_or("none"));
    }
    EXPECT_THAT(nodes_asked, ::testing::ElementsAre("node-0", "node-0", "node-1", "none"));
  }
}

}  // namespace
}  // namespace quern::datacenter
