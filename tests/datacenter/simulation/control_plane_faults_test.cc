// These tests show what callers and operators learn when a node or a datacenter lacks a control plane or
// most of its nodes, and where the grains go then.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "quern/datacenter/global_plane_health.h"
#include "scenario.h"

namespace quern::testing::control_plane_faults_test {
namespace {

using namespace std::chrono_literals;
using datacenter::GlobalPlaneHealth;
using ::testing::HasSubstr;
using Homes = GlobalPlaneHealth::Homes;
using State = GlobalPlaneHealth::State;

constexpr Duration kLease = Scenario::kLease;

State StateOf(Scenario& world, int node) {
  return GlobalPlaneHealth::Of(world.cluster.system(node))->state();
}

void CutFromGlobalPlane(Scenario& world, int node, bool on) {
  world.cluster.global_store().CutOff(TestCluster::NameOf(node), on);
}

Homes HomesOf(Scenario& world, int node) {
  return GlobalPlaneHealth::Of(world.cluster.system(node))->homes();
}

bool IsDrained(Scenario& world, int node) {
  const cluster::ViewInfo view = world.cluster.datacenter_node(node)->cluster().view();
  return std::ranges::find(view.members, TestCluster::NameOf(node), &cluster::MemberInfo::node_id)
      ->drained;
}

TestClusterOptions WithOutageMax(Duration outage_max) {
  return {.configure = [=](int, ClusterNodeOptions& node) { node.outage_max = outage_max; }};
}

// Ends a node as a loss of power does, so that no other node can prove its exit.
void Vanish(Scenario& world, int node) {
  world.cluster.Isolate(node);
  world.cluster.Pause(node);
}

void StallOwnPlane(Scenario& world, std::string_view datacenter, bool on) {
  for (const int node : world.cluster.NodesIn(datacenter)) {
    world.cluster.store(datacenter).Stall(TestCluster::NameOf(node), on);
  }
}

TEST(ControlPlaneFaultTest, ANodeKnowsWithinALeaseThatOnlyItLacksTheGlobalControlPlane) {
  for (const bool is_coordinator : {true, false}) {
    Scenario world;
    const int node =
        is_coordinator ? world.CoordinatorOf("eu") : world.cluster.NodesIn("eu").back();

    CutFromGlobalPlane(world, node, true);
    world.cluster.RunFor(kLease);

    for (const int each : world.cluster.NodesIn("eu")) {
      EXPECT_EQ(StateOf(world, each), each == node ? State::kCutOff : State::kUsable);
    }
    CutFromGlobalPlane(world, node, false);
    world.cluster.RunFor(6s);
    EXPECT_EQ(StateOf(world, node), State::kUsable);
  }
}

TEST(ControlPlaneFaultTest, NoNodeCountsAsCutOffWhileTheGlobalControlPlaneIsAwayForAll) {
  Scenario world;
  const int node = world.cluster.NodesIn("eu").back();

  world.cluster.StallGlobalStore();

  EXPECT_FALSE(
      world.cluster.RunUntil([&] { return StateOf(world, node) == State::kCutOff; }, 2 * kLease));
  EXPECT_EQ(StateOf(world, node), State::kAway);
}

TEST(ControlPlaneFaultTest, ANodeThatIsCutOffGivesUpItsGrainsUntilItHasBeenBackForALease) {
  Scenario world;
  const GrainId id(kRuled, "eu-1");
  ASSERT_EQ(world.Add("us", id), "1 in eu");
  const int node = world.cluster.NodeOf(id).value();

  CutFromGlobalPlane(world, node, true);
  world.cluster.RunFor(kLease * 3 / 2);

  EXPECT_EQ(world.Add("us", id), "2 in eu");
  for (int i = 2; i < 20; ++i) {
    EXPECT_EQ(world.Add("us", {kRuled, "eu-" + std::to_string(i)}), "1 in eu");
  }
  CutFromGlobalPlane(world, node, false);
  world.cluster.RunFor(kLease - 1s);
  EXPECT_TRUE(IsDrained(world, node));
  world.cluster.RunFor(10s);
  EXPECT_FALSE(IsDrained(world, node));
}

TEST(ControlPlaneFaultTest, TheDrainOfAnOperatorOutlastsThatOfANodeThatWasCutOff) {
  Scenario world;
  const int node = world.cluster.NodesIn("eu").back();
  CutFromGlobalPlane(world, node, true);
  world.cluster.RunFor(kLease * 3 / 2);
  ASSERT_TRUE(world.cluster.Drain(node).ok());

  CutFromGlobalPlane(world, node, false);
  world.cluster.RunFor(2 * kLease);

  EXPECT_TRUE(IsDrained(world, node));
}

TEST(ControlPlaneFaultTest, TheOnlyHostOfAKindStaysAndItsGrainsNameTheCause) {
  Scenario world({.configure = [](int number, ClusterNodeOptions& node) {
    if (number != 2) node.kinds.pop_back();
  }});
  CutFromGlobalPlane(world, 2, true);
  world.cluster.RunFor(2 * kLease);

  // The placement may try other nodes, so many grains are called.
  std::string errors;
  for (int i = 2; i < 20; ++i) errors += world.Add("us", {kRuled, "eu-" + std::to_string(i)});

  EXPECT_THAT(errors, HasSubstr("its node cannot reach the global control plane"));
  EXPECT_EQ(world.Add("eu", {kLocal, "1"}), "1 in eu");
}

TEST(ControlPlaneFaultTest, ACallWaitsWhileItsNodeHasNotLearntTheDatacenters) {
  Scenario world({.nodes = 1});
  const int node = world.cluster.NodesIn("us").back();
  ASSERT_TRUE(world.cluster.Stop(node).ok());
  CutFromGlobalPlane(world, node, true);
  world.cluster.Restart(node);
  ASSERT_TRUE(
      world.cluster.RunUntil([&] { return world.cluster.datacenter_node(node) != nullptr; }));

  EXPECT_THAT(world.Add("us", {kRuled, "eu-1"}), ::testing::StartsWith("UNAVAILABLE"));
  const Status spawn = world.cluster.datacenter_node(node)->registry()->Check("eu");
  EXPECT_TRUE(absl::IsUnavailable(spawn)) << spawn;

  CutFromGlobalPlane(world, node, false);
  EXPECT_EQ(world.Add("us", {kRuled, "eu-1"}), "1 in eu");
}

TEST(ControlPlaneFaultTest, AnActivationThatWaitsForItsStoreIsNotBlamedOnTheGateways) {
  Scenario world;
  world.cluster.RunFor(5s);  // for the first pings
  StallOwnPlane(world, "eu", true);

  const auto ledger = LedgerOf(world.In("us"), {kMirrored, "eu-1"});
  const Status heard = ledger.Ask(Entry{world.journal.NewCall()}, 1500ms).status();

  EXPECT_THAT(heard.ToString(), HasSubstr("may be waiting for its state store"));
}

TEST(ControlPlaneFaultTest, ADatacenterWithoutItsOwnControlPlaneKeepsItsHomeOnlyWhileItServes) {
  Scenario world(WithOutageMax(1min));
  const GrainId id(kMirrored, "eu-1");
  ASSERT_EQ(world.Add("us", id), "1 in eu");

  StallOwnPlane(world, "eu", true);
  world.cluster.RunFor(1min);
  ASSERT_EQ(world.HolderOf("eu"), "eu");

  EXPECT_LE(world.AwaitHolder("eu", "us"), 2 * kLease);
  EXPECT_EQ(world.Add("us", id), "2 in us");
  StallOwnPlane(world, "eu", false);
  EXPECT_GE(world.AwaitHolder("eu", "eu"), kLease);
  EXPECT_EQ(world.Add("us", id), "3 in eu");
}

TEST(MostNodesVanishTest, TheHomeFailsOverAndReturnsOnceWhenTheEvictionHasEnded) {
  for (const bool are_replaced : {false, true}) {
    Scenario world(WithOutageMax(2min));
    const int survivor = world.CoordinatorOf("eu");
    for (int i = 0; i < 10; ++i) {
      ASSERT_EQ(world.Add("us", {kMirrored, "eu-" + std::to_string(i)}), "1 in eu");
    }

    for (const int node : std::vector(world.cluster.NodesIn("eu"))) {
      if (node == survivor) continue;
      Vanish(world, node);
      if (are_replaced) world.cluster.Add("eu");
    }

    EXPECT_LE(world.AwaitHolder("eu", "us"), 2 * kLease);
    world.cluster.RunFor(1min);
    for (int i = 0; i < 10; ++i) {
      const auto receipt =
          world.Add(world.cluster.system(survivor), {kMirrored, "eu-" + std::to_string(i)});
      EXPECT_EQ(receipt.value().total, 2);
    }
    EXPECT_EQ(HomesOf(world, survivor), Homes::kUnleased);
    EXPECT_LE(world.AwaitHolder("eu", "eu", 2min), 2min);
    world.cluster.RunFor(3 * kLease);
    EXPECT_EQ(world.cluster.FindHome("eu")->generation, 3u);
    EXPECT_EQ(HomesOf(world, survivor), Homes::kLeased);
  }
}

TEST(MostNodesVanishTest, TheSurvivorKeepsTheHomeIfNoSuccessorWouldTakeIt) {
  Scenario world(WithOutageMax(5min));
  const int survivor = world.CoordinatorOf("eu");
  world.cluster.RunFor(2s);  // for the first lease
  world.cluster.CrashDatacenter("us");
  world.cluster.CrashDatacenter("ap");

  for (const int node : world.cluster.NodesIn("eu")) {
    if (node != survivor) Vanish(world, node);
  }

  EXPECT_FALSE(world.cluster.RunUntil([&] { return HomesOf(world, survivor) != Homes::kLeased; },
                                      4 * kLease));
}

TEST(MostNodesVanishTest, AnEvictionThatDoesNotWaitMovesNoHome) {
  Scenario world(WithOutageMax(0s));
  const int survivor = world.CoordinatorOf("eu");

  for (const int node : world.cluster.NodesIn("eu")) {
    if (node != survivor) Vanish(world, node);
  }
  world.cluster.RunFor(4 * kLease);

  EXPECT_EQ(world.cluster.FindHome("eu")->generation, 1u);
}

TEST(MostNodesVanishTest, ANodeThatReplacesAllOthersIsNotReadyUntilTheyAreEvicted) {
  Scenario world(WithOutageMax(1min));
  for (const int node : world.cluster.NodesIn("eu")) Vanish(world, node);
  const Time vanished = world.now();

  const int node = world.cluster.Add("eu");
  world.cluster.RunFor(2 * kLease);

  ASSERT_NE(world.cluster.datacenter_node(node), nullptr);
  EXPECT_EQ(HomesOf(world, node), Homes::kUnknown);
  EXPECT_EQ(world.Add("eu", {kRuled, "eu-1"}), "1 in us");
  ASSERT_TRUE(world.cluster.RunUntil([&] { return HomesOf(world, node) == Homes::kLeased; }));
  EXPECT_EQ(world.Add("eu", {kRuled, "us-1"}), "1 in us");
  EXPECT_LE(world.now() - vanished, 2min);
}

TEST(ControlPlaneFaultTest, AnOutageOfTheGlobalControlPlaneMakesNoNodeUnready) {
  Scenario world;
  const int node = world.cluster.NodesIn("eu").back();
  world.cluster.RunFor(2s);
  const auto is_unready = [&] {
    return HomesOf(world, node) != Homes::kLeased || StateOf(world, node) == State::kCutOff;
  };

  world.cluster.StallGlobalStore();
  EXPECT_FALSE(world.cluster.RunUntil(is_unready, 2 * kLease));
  world.cluster.Heal();
  EXPECT_FALSE(world.cluster.RunUntil(is_unready, kLease));
}

}  // namespace
}  // namespace quern::testing::control_plane_faults_test
