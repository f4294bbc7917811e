// These tests empty the global control plane, or restore an older copy of it. The oracles of the Scenario
// fail a test in which a grain runs twice, or under an epoch below an earlier one.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "home/era.h"
#include "quern/datacenter/global_plane_health.h"
#include "quern/locks.h"
#include "scenario.h"

namespace quern::testing::recovery_test {
namespace {

using namespace std::chrono_literals;
using cluster::Table;
using datacenter::Era;
using datacenter::GlobalPlaneHealth;
using ::testing::EndsWith;

constexpr Duration kLease = Scenario::kLease;
constexpr Duration kRecovery = kLease + 6s;

uint64_t EraOf(Scenario& world, std::string_view home) {
  return world.cluster.FindHome(home).value().generation / Era::kGenerations;
}

// Moves the home "eu" away and back, so that its term is above that in a copy from before.
void MoveTheHomeAround(Scenario& world) {
  ASSERT_TRUE(world.cluster.DrainDatacenter("eu", "us").ok());
  ASSERT_LT(world.AwaitHolder("eu", "us"), kLease);
  ASSERT_TRUE(world.cluster.UndrainDatacenter("eu").ok());
  ASSERT_LT(world.AwaitHolder("eu", "eu"), 2 * kLease);
}

void CrashAll(Scenario& world) {
  for (const char* name : {"eu", "us", "ap"}) world.cluster.CrashDatacenter(name);
}

TEST(GlobalRecoveryTest, AnEmptiedStoreIsRebuiltUnderRunningNodesWithinALease) {
  Scenario world;
  ASSERT_EQ(world.Add("us", {kRuled, "eu-1"}), "1 in eu");
  const uint64_t view = world.cluster.datacenter_node(0)->cluster().view().version;

  world.cluster.RestoreGlobalStore();
  world.cluster.RunFor(5s);
  EXPECT_EQ(GlobalPlaneHealth::Of(world.In("ap"))->state(), GlobalPlaneHealth::State::kLostWrites);
  EXPECT_THAT(world.Add("eu", {kRuled, "eu-2"}), ::testing::HasSubstr("has lost writes"));
  EXPECT_EQ(world.Add("eu", {kLocal, "1"}), "1 in eu");
  world.cluster.RunFor(kRecovery - 5s);

  EXPECT_THAT(world.Add("us", {kRuled, "eu-2"}), EndsWith(" in eu"));
  EXPECT_THAT(world.Add("eu", {kClaimed, "new"}), EndsWith(" in eu"));
  EXPECT_EQ(GlobalPlaneHealth::Of(world.In("ap"))->state(), GlobalPlaneHealth::State::kUsable);
  EXPECT_EQ(world.cluster.datacenter_node(0)->cluster().view().version, view);
  world.cluster.RunFor(3 * kLease);
  EXPECT_TRUE(world.cluster.Settle(0s).ok());
  EXPECT_EQ(world.cluster.FindHome("eu")->generation, Era{.number = 1}.first_generation());
}

// The store then gives the era's record the same revision each time.
TEST(GlobalRecoveryTest, EachLossOfTheSameWritesIsWaitedOut) {
  Scenario world;
  const auto has_recovered = [&] {
    return GlobalPlaneHealth::Of(world.In("us"))->state() == GlobalPlaneHealth::State::kUsable;
  };

  for (uint64_t era = 1; era <= 4; ++era) {
    world.cluster.RestoreGlobalStore();
    world.cluster.RunFor(5s);

    EXPECT_FALSE(world.cluster.RunUntil(has_recovered, kLease - 5s));
    ASSERT_TRUE(world.cluster.RunUntil(has_recovered, kLease));
    world.cluster.RunFor(3s);
    EXPECT_EQ(EraOf(world, "us"), era);
  }
}

TEST(GlobalRecoveryTest, AnOlderCopyIsNoticedWithoutTheHelpOfTheProvider) {
  Scenario world;
  const GrainId id(kMirrored, "eu-1");
  ASSERT_EQ(world.Add("us", id), "1 in eu");
  world.cluster.RunFor(1s);
  world.cluster.BackUpGlobalStore();
  MoveTheHomeAround(world);
  ASSERT_EQ(world.Add("us", id), "2 in eu");
  world.cluster.RunFor(1s);

  for (const Table table : {Table::kControl, Table::kState}) {
    world.cluster.global_store().LoseUnflushed(table);
  }
  world.cluster.RunFor(kRecovery);

  EXPECT_EQ(world.Add("us", id), "2 in eu");  // it continues from the copy
  EXPECT_EQ(EraOf(world, "eu"), 1u);
  EXPECT_TRUE(world.cluster.DrainDatacenter("ap", "us").ok());
  EXPECT_LT(world.AwaitHolder("ap", "us"), 5s);
}

TEST(GlobalRecoveryTest, ALossBetweenTwoRunsNeedsNoPurgeOfWorkingCopies) {
  Scenario world;
  const GrainId id(kMirrored, "eu-1");
  ASSERT_EQ(world.Add("us", id), "1 in eu");
  world.cluster.RunFor(1s);
  world.cluster.BackUpGlobalStore();
  MoveTheHomeAround(world);
  ASSERT_EQ(world.Add("us", id), "2 in eu");
  CrashAll(world);

  world.cluster.RestoreGlobalStore();
  for (const char* name : {"eu", "us", "ap"}) world.cluster.RestartDatacenter(name);
  ASSERT_TRUE(world.cluster.Settle().ok());
  world.cluster.RunFor(kRecovery);
  ASSERT_LT(world.AwaitHolder("eu", "eu"), 2 * kLease);  // its return may not have been remembered

  EXPECT_EQ(world.Add("us", id), "2 in eu");
  EXPECT_EQ(EraOf(world, "eu"), 1u);
}

TEST(GlobalRecoveryTest, ARestartOnAnIntactStoreIsNoLoss) {
  Scenario world;
  MoveTheHomeAround(world);
  CrashAll(world);

  for (const char* name : {"eu", "us", "ap"}) world.cluster.RestartDatacenter(name);
  world.cluster.RunFor(3 * kLease);

  EXPECT_EQ(EraOf(world, "eu"), 0u);
}

TEST(GlobalRecoveryTest, AStaleReadIsNoLoss) {
  Scenario world;
  for (const int node : world.cluster.NodesIn("eu")) {
    world.cluster.global_store().ServeStaleReads(TestCluster::NameOf(node), true);
  }

  world.cluster.RunFor(3 * kLease);

  EXPECT_EQ(EraOf(world, "eu"), 0u);
  EXPECT_EQ(world.Add("us", {kRuled, "eu-1"}), "1 in eu");
}

TEST(GlobalRecoveryTest, AGrainWhoseClaimIsLostGetsItsNextHomeOnlyAfterTheFormerHasStopped) {
  Scenario world;
  const GrainId id(kClaimed, "1");
  world.cluster.BackUpGlobalStore();
  ASSERT_EQ(world.Add("eu", id), "1 in eu");
  world.cluster.IsolateDatacenter("eu");

  world.cluster.RestoreGlobalStore();
  const auto reads_in = [&](std::string_view datacenter) {
    const Entry read{.call = world.journal.NewCall(), .saves = false};
    return LedgerOf(world.In(datacenter), id).Ask(read, 500ms).ok();
  };
  ASSERT_TRUE(reads_in("eu"));
  for (const Time end = world.now() + 2 * kLease; !reads_in("us"); world.cluster.RunFor(200ms)) {
    ASSERT_LT(world.now(), end);
  }

  EXPECT_FALSE(reads_in("eu"));
  world.cluster.Heal();
  world.cluster.RunFor(kLease);
  EXPECT_THAT(world.Add("eu", id), EndsWith(" in us"));
  EXPECT_EQ(EraOf(world, "eu"), 1u);
}

TEST(GlobalRecoveryTest, TheHomeOfALostDatacenterStaysWithItsSuccessor) {
  Scenario world;
  world.cluster.CrashDatacenter("eu");
  ASSERT_LT(world.AwaitHolder("eu", "us"), 2 * kLease);
  world.cluster.RunFor(5s);
  CrashAll(world);

  world.cluster.RestoreGlobalStore();
  world.cluster.RestartDatacenter("us");
  ASSERT_TRUE(world.cluster.Settle().ok());
  world.cluster.RunFor(kRecovery);

  EXPECT_THAT(world.Add("us", {kRuled, "eu-1"}), EndsWith(" in us"));
  world.cluster.RestartDatacenter("eu");
  EXPECT_LT(world.AwaitHolder("eu", "eu"), 4 * kLease);
  EXPECT_EQ(EraOf(world, "eu"), 1u);
}

TEST(GlobalRecoveryTest, AGlobalLockHasOneHolderAndItsTokensRise) {
  for (const bool has_copy : {false, true}) {
    Scenario world;
    ClusterLock in_eu(world.In("eu"), "billing", LockScope::kGlobal);
    ClusterLock in_us(world.In("us"), "billing", LockScope::kGlobal);
    StatusOr<LockGuard> older = in_us.Acquire();
    if (has_copy) world.cluster.BackUpGlobalStore();  // with a grant that is released later
    ASSERT_TRUE(older.value().Release().ok());
    const StatusOr<LockGuard> before = in_eu.Acquire();
    world.cluster.IsolateDatacenter("eu");

    world.cluster.RestoreGlobalStore();
    StatusOr<LockGuard> after;
    for (const Time end = world.now() + 3 * kLease; !after.ok(); world.cluster.RunFor(200ms)) {
      ASSERT_LT(world.now(), end) << after.status();
      after = ClusterLock(world.In("ap"), "billing", LockScope::kGlobal).Acquire({.timeout = 5s});
    }

    EXPECT_FALSE(before.value().held());
    EXPECT_GT(after->token(), before->token());
  }
}

TEST(GlobalRecoveryTest, WithoutRecoveryGlobalGrainsStayStopped) {
  Scenario world(
      {.configure = [](int, ClusterNodeOptions& node) { node.recover_control_plane = false; }});

  world.cluster.RestoreGlobalStore();
  world.cluster.RunFor(3 * kLease);

  EXPECT_THAT(world.Add("eu", {kRuled, "eu-1"}), ::testing::StartsWith("UNAVAILABLE"));
  EXPECT_EQ(GlobalPlaneHealth::Of(world.In("eu"))->state(), GlobalPlaneHealth::State::kLostWrites);
}

}  // namespace
}  // namespace quern::testing::recovery_test
