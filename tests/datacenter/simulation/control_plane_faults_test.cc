// These tests show what callers and operators learn when a node or a datacenter lacks a control plane.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "quern/datacenter/global_plane_health.h"
#include "scenario.h"

namespace quern::testing::control_plane_faults_test {
namespace {

using namespace std::chrono_literals;
using datacenter::GlobalPlaneHealth;
using ::testing::HasSubstr;
using State = GlobalPlaneHealth::State;

constexpr Duration kLease = Scenario::kLease;

State StateOf(Scenario& world, int node) {
  return GlobalPlaneHealth::Of(world.cluster.system(node))->state();
}

void CutFromGlobalPlane(Scenario& world, int node, bool on) {
  world.cluster.global_store().CutOff(TestCluster::NameOf(node), on);
}

void StallOwnPlane(Scenario& world, std::string_view datacenter) {
  for (const int node : world.cluster.NodesIn(datacenter)) {
    world.cluster.store(datacenter).Stall(TestCluster::NameOf(node), true);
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

TEST(ControlPlaneFaultTest, TheGrainsOfANodeThatIsCutOffNameTheCauseAndMoveWithItsDrain) {
  Scenario world;
  const GrainId id(kRuled, "eu-1");
  ASSERT_EQ(world.Add("us", id), "1 in eu");
  const int node = world.cluster.NodeOf(id).value();
  CutFromGlobalPlane(world, node, true);
  world.cluster.RunFor(kLease);

  // The placement may try other nodes, so many grains are called.
  std::string errors;
  for (int i = 2; i < 20; ++i) errors += world.Add("us", {kRuled, "eu-" + std::to_string(i)});

  EXPECT_THAT(errors, HasSubstr("its node cannot reach the global control plane"));
  ASSERT_TRUE(world.cluster.Drain(node).ok());
  EXPECT_EQ(world.Add("us", id), "2 in eu");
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
  StallOwnPlane(world, "eu");

  const auto ledger = LedgerOf(world.In("us"), {kMirrored, "eu-1"});
  const Status heard = ledger.Ask(Entry{world.journal.NewCall()}, 1500ms).status();

  EXPECT_THAT(heard.ToString(), HasSubstr("may be waiting for its state store"));
}

TEST(ControlPlaneFaultTest, ADatacenterWithoutItsOwnControlPlaneKeepsItsHomeUntilItsNodesEnd) {
  Scenario world;
  const GrainId id(kMirrored, "eu-1");
  ASSERT_EQ(world.Add("us", id), "1 in eu");
  StallOwnPlane(world, "eu");
  ASSERT_TRUE(world.cluster.DrainDatacenter("eu", "us").ok());
  world.cluster.RunFor(3 * kLease);
  ASSERT_EQ(world.HolderOf("eu"), "eu");

  world.cluster.CrashDatacenter("eu");

  EXPECT_LE(world.AwaitHolder("eu", "us"), kLease + 2s);
  EXPECT_EQ(world.Add("us", id), "2 in us");
}

}  // namespace
}  // namespace quern::testing::control_plane_faults_test
