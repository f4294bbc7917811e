// The placement and the moves of grains between ClusterNodes: real connections in one process.

#include <map>
#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control_plane/embedded_cluster.h"
#include "quern/channels.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/testing/status_matchers.h"

namespace quern::placed {

using namespace std::chrono_literals;
using cluster::GrainMoved, cluster::MoveCause;
using ::testing::HasSubstr;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;
using Code = absl::StatusCode;
using Counts = std::map<std::string, int>;

constexpr Duration kPatience = 30s;

struct CounterApi : Protocol<int64_t(int64_t), std::string(std::string)> {
  static constexpr std::string_view kKind = "placed.counter";
};

// Sends the name of its node to `started` each time that it is activated.
struct Counter : Grain<CounterApi> {
  Counter(std::string its_node, Sender<std::string> on_start)
      : node(std::move(its_node)), started(std::move(on_start)) {}

  Status OnActivate() override { return started.TrySend(node).status(); }
  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  std::string On(const std::string& /*where*/) const { return node; }

  const std::string node;
  const Sender<std::string> started;
  State<int64_t> sum{this};
};

class NodePlacementTest : public ::testing::Test {
 protected:
  NodePlacementTest() {
    options_.cluster = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    options_.system.logger = &NullLogger();
    options_.system.workers = 1;
  }

  ClusterNode& Start(const std::string& name) {
    options_.node = name;
    options_.kinds = {KindOf<Counter>({.placement = placement_}, name, started_.sender())};
    ClusterNode& started = *(nodes_[name] = ClusterNode::Start(options_).value());
    for (const auto& [other, node] : nodes_) {
      EXPECT_THAT(node->WaitForMembers(nodes_.size(), kPatience), IsOk());
    }
    return started;
  }
  System& on(const std::string& name) { return nodes_.at(name)->system(); }
  Ref<CounterApi> counter(const std::string& from, int number) {
    return on(from).Grain<CounterApi>(std::to_string(number));
  }

  // Adds 1 to so many counters, and returns how many of them are on each node.
  Counts Call(const std::string& from, int grains) {
    Counts counts;
    for (int i = 0; i < grains; ++i) {
      EXPECT_THAT(counter(from, i).Ask(int64_t{1}, kPatience).status(), IsOk());
      ++counts[counter(from, i).Ask(std::string(), kPatience).value_or("nowhere")];
    }
    while (started_.TryReceive()) {
    }
    return counts;
  }

  // Waits for so many activations, and returns their nodes.
  Counts Started(int count) {
    Counts counts;
    for (int i = 0; i < count; ++i) ++counts[started_.Receive(kPatience).value_or("nowhere")];
    return counts;
  }

  ClusterNodeOptions options_;
  GrainPlacement placement_;
  const Channel<std::string> started_{100'000};
  std::map<std::string, std::unique_ptr<ClusterNode>> nodes_;
};

TEST_F(NodePlacementTest, OnlyNodesWithTheRoleAndAllLabelsHostTheKind) {
  placement_ = {.role = "render", .labels = {"gpu=yes", "zone=a"}};
  options_.roles = {"render"};
  options_.labels = {"gpu=yes"};
  Start("a");
  EXPECT_THAT(counter("a", 0).Ask(int64_t{1}, 2s),
              StatusIs(Code::kUnavailable, HasSubstr("role render and label gpu=yes and label")));
  options_.labels = {"zone=a", "gpu=yes", "os=linux"};
  Start("b");
  options_.roles = {};
  Start("c");

  EXPECT_EQ(Call("a", 20), (Counts{{"b", 20}}));
  EXPECT_EQ(on("c").Explain(counter("c", 0)).value().ToString(),
            "placed.counter/0 is active on b (role render): it is placed by the hash of its "
            "identity, among the "
            "nodes with role render and label gpu=yes and label zone=a. It can run on b. A new "
            "activation goes to b.");
}

TEST_F(NodePlacementTest, WrongOptionsAreNamed) {
  const auto error = [this](auto change) {
    ClusterNodeOptions options = options_;
    change(options);
    return ClusterNode::Start(options).status().ToString();
  };

  EXPECT_THAT(error([](auto& o) { o.labels = {"gpu"}; }), HasSubstr("\"gpu\" is not of the form"));
  EXPECT_THAT(error([](auto& o) { o.min_members = 1025; }), HasSubstr("min_members must be"));
  EXPECT_THAT(error([](auto& o) { o.moves_per_second = 0; }), HasSubstr("disable_relocation"));
  EXPECT_THAT(error([this](auto& o) {
                o.kinds = {KindOf<Counter>({.placement = {.labels = {"=x"}}}, std::string(),
                                           started_.sender())};
              }),
              HasSubstr("\"=x\" of its placement"));
}

TEST_F(NodePlacementTest, EachStrategySpreadsGrainsExceptLocal) {
  for (const auto strategy : {PlacementStrategy::kLocal, PlacementStrategy::kLeastLoaded}) {
    nodes_.clear();
    placement_.strategy = strategy;
    Start("a");
    Start("b");

    EXPECT_EQ(Call("a", 60).size(), strategy == PlacementStrategy::kLocal ? 1 : 2);
  }
}

TEST_F(NodePlacementTest, ACallForActiveGrainsActivatesNoneAndReachesThemOnAnyNode) {
  Start("a");
  Start("b");
  ASSERT_EQ(Call("a", 20).size(), 2);

  for (int i = 0; i < 20; ++i) {
    EXPECT_THAT(on("b").AskIfActive(counter("b", i), int64_t{1}, kPatience), IsOkAndHolds(2));
    on("b").TellIfActive(counter("b", 100 + i), int64_t{1});
    EXPECT_THAT(on("b").AskIfActive(counter("b", 100 + i), int64_t{1}, kPatience),
                StatusIs(Code::kNotFound, HasSubstr("is not active")));
    EXPECT_FALSE(on("b").Explain(counter("b", 100 + i)).value().active);
  }

  EXPECT_EQ(on("a").CountGrains() + on("b").CountGrains(), 20);
}

TEST_F(NodePlacementTest, ADrainedNodeAnswersButKeepsNoGrainUntilItServesAgain) {
  ClusterNode& a = Start("a");
  Start("b");
  auto drains = on("b").events().Subscribe<cluster::MemberDrained>().value();
  const int on_a = Call("a", 40)["a"];

  ASSERT_THAT(a.Drain(kPatience), IsOk());

  EXPECT_EQ(on("a").CountGrains(), 0);
  EXPECT_EQ(drains.Next(kPatience).value().node, "a");
  EXPECT_EQ(on("a").Metrics().Value(metric_names::kGrainsMoved, "drain"), on_a);
  EXPECT_EQ(Call("a", 80), (Counts{{"b", 80}}));
  EXPECT_THAT(counter("a", 0).Ask(int64_t{0}, kPatience), IsOkAndHolds(2));

  auto moves = on("b").events().Subscribe<GrainMoved>().value();
  ASSERT_THAT(a.Undrain(), IsOk());
  const GrainMoved first = moves.Next(kPatience).value();
  EXPECT_EQ(first.cause, MoveCause::kJoin);
  EXPECT_THAT(on("b").Grain<CounterApi>(first.grain.key).Ask(std::string(), kPatience),
              IsOkAndHolds("a"));
}

TEST_F(NodePlacementTest, ANodeWithoutRelocationKeepsItsGrainsThroughADrain) {
  options_.disable_relocation = true;
  ClusterNode& a = Start("a");
  Call("a", 10);
  Start("b");

  ASSERT_THAT(a.Drain(kPatience), IsOk());

  EXPECT_EQ(Call("b", 30), (Counts{{"a", 10}, {"b", 20}}));
}

TEST_F(NodePlacementTest, ADrainThatTakesTooLongSaysHowManyGrainsAreLeft) {
  options_.moves_per_second = 1;
  placement_.strategy = PlacementStrategy::kLocal;
  ClusterNode& a = Start("a");
  Start("b");
  Call("a", 100);

  EXPECT_THAT(a.Drain(0s), StatusIs(Code::kDeadlineExceeded, HasSubstr("grains are still here")));
  EXPECT_THAT(a.Stop(), IsOk());
  EXPECT_THAT(a.Drain(), StatusIs(Code::kFailedPrecondition));
}

TEST_F(NodePlacementTest, ALeavingNodeHandsItsEagerGrainsOverExceptThoseThatMustNotMove) {
  placement_ = {.strategy = PlacementStrategy::kLocal,
                .relocation = Relocation::kEager,
                .disable_relocation_of = [](std::string_view key) { return key == "0"; }};
  ClusterNode& a = Start("a");
  Start("b");
  auto leaves = on("b").events().Subscribe<cluster::MemberLeft>().value();
  auto coordinators = on("b").events().Subscribe<cluster::CoordinatorChanged>().value();
  Call("a", 50);

  ASSERT_THAT(a.Stop(), IsOk());

  EXPECT_EQ(on("b").CountGrains(), 49);
  EXPECT_EQ(leaves.Next(kPatience).value().node, "a");
  EXPECT_TRUE(coordinators.Next(kPatience).value().is_this_node);
  EXPECT_THAT(counter("b", 0).Ask(int64_t{0}, kPatience), IsOkAndHolds(1));
}

TEST_F(NodePlacementTest, EagerGrainsReturnWithoutACallAfterAllNodesHaveStopped) {
  const auto keeps_the_store = internal::EmbeddedCluster::Find(options_.cluster);
  placement_.relocation = Relocation::kEager;
  Start("a");
  Call("a", 30);
  nodes_.clear();

  Start("b");

  EXPECT_EQ(Started(30), (Counts{{"b", 30}}));
}

TEST_F(NodePlacementTest, EagerGrainsReturnWithoutACallAfterTheirNodeWasEvicted) {
  const auto cluster = *internal::EmbeddedCluster::Find(options_.cluster);
  options_.lease = 3s;
  placement_ = {.strategy = PlacementStrategy::kLocal, .relocation = Relocation::kEager};
  Start("a");
  Start("b");
  auto evictions = on("b").events().Subscribe<cluster::MemberEvicted>().value();
  const auto plane = cluster->Connect("test");
  const Channel<int> listed(100);
  const auto watch =
      plane->Watch(cluster::Table::kControl, "", [&](const cluster::WatchEvent& event) {
        if (event.record.value.find("placed.counter\x12\x02"
                                    "29") != std::string::npos)
          listed.TrySend(0);
      });
  Call("a", 30);
  ASSERT_THAT(listed.Receive(kPatience), IsOk());

  cluster->store().CutOff("a", true);

  EXPECT_EQ(evictions.Next(kPatience).value().node, "a");
  EXPECT_EQ(Started(30), (Counts{{"b", 30}}));
  cluster->store().CutOff("a", false);
}

}  // namespace quern::placed
