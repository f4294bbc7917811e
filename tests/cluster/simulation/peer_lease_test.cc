// Peer leases keep members serving, and hold up as little as possible. Times are a tenth of the default.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "outage_world.h"
#include "quern/testing/sim_lease_age.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using Names = OutageWorld::Names;

const Names kThree = {"a", "b", "c"};
const Names kFive = {"a", "b", "c", "d", "e"};

SimOptions WithOutageMax(Duration outage_max) {
  SimOptions options{.exit_provable = false};
  options.lease.outage_max = outage_max;
  return options;
}

// ---- Outages

class LongOutageTest : public ::testing::TestWithParam<int> {};

TEST_P(LongOutageTest, NoMemberStopsAlthoughTheStoreForgetsAllLeases) {
  Names names;
  for (int i = 0; i < GetParam(); ++i) names.push_back("n" + std::to_string(i));
  LongOutageWorld world(names);
  SimLeaseAge age(world.time(), world.store(), 20s);

  world.CutOff(names);
  EXPECT_TRUE(world.ServeFor(names, 60s));
  world.CutOff(names, false);
  EXPECT_TRUE(world.ServeFor(names, 10s));

  EXPECT_EQ(age.forgotten(), names.size());
  EXPECT_EQ(world.counts().peer_leases, names.size());
  EXPECT_FALSE(world.node("n0").on_peer_lease());
  EXPECT_EQ(world.counts().evictions, 0u);
  EXPECT_EQ(world.Finish(), "");
}

INSTANTIATE_TEST_SUITE_P(Members, LongOutageTest, ::testing::Values(2, 3, 4, 30),
                         ::testing::PrintToStringParamName());

TEST(PeerLeaseTest, AMajorityServesAndTheOthersAreEvictedAfterTheOutage) {
  LongOutageWorld world(kFive);
  SimLeaseAge age(world.time(), world.store(), 20s);

  world.CutOff(kFive);
  world.Kill("a");
  world.Split({"b"}, {"c", "d", "e"});
  EXPECT_TRUE(world.ServeFor({"c", "d", "e"}, 60s));
  EXPECT_FALSE(world.node("b").MayServe());
  world.CutOff({"c", "d", "e"}, false);

  EXPECT_LT(world.TimeUntil([&] { return world.ViewOf("c").members.size() == 3; }), 5s);
  EXPECT_EQ(world.Finish(), "");
}

TEST(PeerLeaseTest, MembersServeAgainWhenAMajorityIsBackInTouch) {
  LongOutageWorld world(kThree);
  world.CutOff(kThree);
  world.Split(kThree, kThree);
  EXPECT_FALSE(world.ServeFor({"a"}, 1600ms));
  world.RunFor(10s);

  world.net().HealAll();
  world.RunFor(200ms);

  EXPECT_TRUE(world.ServeFor(kThree, 10s));
  EXPECT_EQ(world.Finish(), "");
}

TEST(PeerLeaseTest, AViewThatMostMembersHaveMissedSpreadsWithoutTheStore) {
  LongOutageWorld world(kThree);
  world.CutOff({"a", "b"});
  world.Split({"a", "b"}, {"d"});
  world.Boot("d");
  ASSERT_TRUE(world.RunUntil([&] { return world.node("d").IsServing(); }, 700ms));

  world.CutOff({"c", "d"});

  EXPECT_TRUE(world.ServeFor(kThree, 10s));
  EXPECT_EQ(world.ViewOf("a").members.size(), 4u);
  EXPECT_EQ(world.Finish(), "");
}

TEST(PeerLeaseTest, ItEndsAfterOutageMax) {
  LongOutageWorld world(kThree, WithOutageMax(30s));

  world.CutOff(kThree);

  EXPECT_TRUE(world.ServeFor(kThree, 29500ms));
  world.RunFor(600ms);
  for (const std::string& name : kThree) EXPECT_FALSE(world.node(name).MayServe());
  EXPECT_EQ(world.Finish(), "");
}

TEST(PeerLeaseTest, AnOutageMaxOfZeroSwitchesItOff) {
  LongOutageWorld world(kThree, WithOutageMax(0s));

  world.CutOff(kThree);

  EXPECT_FALSE(world.ServeFor({"a"}, 1600ms));
  world.RunFor(10s);
  EXPECT_EQ(world.counts().peer_lease_messages, 0u);
}

TEST(PeerLeaseTest, ASingleMemberHasNoneAndIsReplacedAfterItsLease) {
  LongOutageWorld world({"a"});
  world.CutOff({"a"});
  EXPECT_FALSE(world.ServeFor({"a"}, 1600ms));
  world.CutOff({"a"}, false);
  world.RunFor(1s);

  world.options().new_hosts = true;
  world.Boot("a");

  EXPECT_LT(world.TimeUntilQuiet(), 3s);
}

// ---- Healthy times, and the loss of a minority

TEST(PeerLeaseTest, AHealthyClusterSendsNothingForIt) {
  LongOutageWorld world(kFive);

  world.Boot("f");
  world.node("a").Leave();
  world.RunFor(60s);

  EXPECT_EQ(world.counts().peer_lease_messages, 0u);
}

// Returns how long the view keeps members that lose the store, or die without proof.
Duration TimeToEvict(const Names& names, const Names& lost, bool dies, Duration outage_max) {
  LongOutageWorld world(names, WithOutageMax(outage_max));
  for (const std::string& name : lost) dies ? world.Kill(name) : world.CutOff({name});
  const Duration time = world.TimeUntil(
      [&] { return world.ViewOf("a").members.size() == names.size() - lost.size(); });
  EXPECT_EQ(world.Finish(), "");
  return time;
}

// The time varies by one renewal, with the phase of the renewals.
TEST(PeerLeaseTest, AMinorityIsEvictedAsFastAsWithoutIt) {
  const std::pair<Names, Names> cases[] = {
      {{"a", "b"}, {"b"}}, {kThree, {"c"}}, {{"a", "b", "c", "d"}, {"c"}}, {kFive, {"b", "e"}}};
  for (const auto& [names, lost] : cases) {
    for (const bool dies : {false, true}) {
      EXPECT_LT(TimeToEvict(names, lost, dies, 6min) - TimeToEvict(names, lost, dies, 0s), 250ms)
          << names.size() << " members, dies: " << dies;
    }
  }
}

TEST(PeerLeaseTest, TheFormerMajorityIsEvictedRightAfterTheClusterHasGrown) {
  LongOutageWorld world({"a", "b"});
  ASSERT_TRUE(world.Start({"c", "d", "e"}));

  world.Kill("a");
  world.Kill("b");

  EXPECT_LT(world.TimeUntilQuiet(), 3s);
}

// ---- The loss of half of the members or more

TEST(PeerLeaseTest, HalfOfTheMembersAreEvictedWithinTwoLeases) {
  EXPECT_LT(TimeToEvict({"a", "b", "c", "d"}, {"c", "d"}, true, 6min), 5s);
}

TEST(PeerLeaseTest, AMajorityWithoutTheStoreYieldsToAMemberThatHasIt) {
  EXPECT_LT(TimeToEvict(kThree, {"b", "c"}, false, 6min), 3s);
}

TEST(PeerLeaseTest, AMajorityThatWasCutOffReturnsAtOnceWhenTheCutHeals) {
  LongOutageWorld world(kThree);
  world.CutOff({"a", "b"});
  world.Split({"a", "b"}, {"c"});
  EXPECT_TRUE(world.ServeFor(kThree, 30s));

  world.HealAll();
  world.RunFor(1s);

  EXPECT_LT(world.TimeUntilQuiet(), 2s);
  EXPECT_EQ(world.Finish(), "");
}

TEST(PeerLeaseTest, AWitnessOnTheirMachineSufficesForAMajorityThatHasCrashed) {
  LongOutageWorld world(kThree, {.exit_provable = false, .one_machine = true});

  world.Kill("b");
  world.Kill("c");

  EXPECT_LT(world.TimeUntilQuiet(), 200ms);
}

TEST(PeerLeaseTest, AMajorityThatVanishesIsEvictedAfterOutageMax) {
  const Duration time = TimeToEvict(kThree, {"b", "c"}, true, 60s);

  EXPECT_GT(time, 60s);
  EXPECT_LT(time, 67s);
}

TEST(PeerLeaseTest, TheOperatorCanDeclareAVanishedMajorityGone) {
  LongOutageWorld world(kFive);
  for (const char* const name : {"a", "c", "e"}) world.Kill(name);
  world.RunFor(10s);

  world.options().silent_members_are_gone = true;
  world.Boot("f");

  EXPECT_LT(world.TimeUntilQuiet(), 1s);
  EXPECT_EQ(world.Finish(), "");
}

TEST(PeerLeaseTest, TheDeclarationDoesNotCoverMembersThatWereAliveAfterIt) {
  LongOutageWorld world({"a", "b"});
  world.options().silent_members_are_gone = true;
  ASSERT_TRUE(world.Start({"c"}));
  world.RunFor(1s);

  world.CutOff({"a", "b"});
  world.Split({"a", "b"}, {"c"});

  EXPECT_TRUE(world.ServeFor(kThree, 30s));
  EXPECT_EQ(world.Finish(), "");
}

// ---- Restarts of the whole cluster

TEST(PeerLeaseTest, AClusterThatRestartsOnItsKernelsWaitsForNoLease) {
  for (const Names& names : {Names{"a", "b"}, kFive}) {
    LongOutageWorld world(names);

    for (const std::string& name : names) world.Boot(name);

    EXPECT_LT(world.TimeUntilQuiet(), 1s);
    EXPECT_EQ(world.Finish(), "");
  }
}

TEST(PeerLeaseTest, AClusterThatRestartsElsewhereWaitsForOutageMaxAcrossItsOwnRestarts) {
  LongOutageWorld world(kThree, WithOutageMax(100s));
  SimLeaseAge age(world.time(), world.store(), 20s);
  world.options().new_hosts = true;

  for (int start = 0; start < 3; ++start) {
    for (const std::string& name : kThree) world.Boot(name);
    world.RunFor(31s);
  }
  EXPECT_THAT(world.node("a").last_join().ToString(), HasSubstr("QUERN_GONE_MEMBERS="));
  for (const std::string& name : kThree) world.Boot(name);

  const Duration rest = world.TimeUntilQuiet();
  EXPECT_GT(rest, 7s);
  EXPECT_LT(rest, 20s);
}

TEST(PeerLeaseTest, TheOperatorCanDeclareAClusterGoneThatRestartsElsewhere) {
  LongOutageWorld world(kThree);
  for (const std::string& name : kThree) world.Kill(name);
  world.options().new_hosts = true;

  world.Boot("b");
  world.Boot("c");
  world.options().silent_members_are_gone = true;
  world.Boot("a");

  EXPECT_LT(world.TimeUntilQuiet(), 5s);
  EXPECT_EQ(world.Finish(), "");
}

// ---- A store that has lost writes

TEST(PeerLeaseTest, ARecoveryTakesOneLeaseIfHalfOfTheMembersTakePart) {
  LongOutageWorld world(kFive, {.exit_provable = false, .opens_store = true, .recovers = true});
  world.Kill("a");
  world.Kill("b");

  world.RestoreStore();
  world.RunFor(1s);

  EXPECT_LT(world.TimeUntilQuiet(), 2s);
  EXPECT_EQ(world.ViewOf("c").control_plane_incarnation, 2u);
}

TEST(PeerLeaseTest, ARecoveryDoesNotWaitForMembersWhoseExitWasSeen) {
  LongOutageWorld world(kThree, {.one_machine = true, .opens_store = true, .recovers = true});
  world.CutOff({"c"});
  world.Kill("a");
  world.Kill("b");
  world.RunFor(100ms);
  ASSERT_EQ(world.ViewOf("c").members.size(), 3u);

  world.RestoreStore();
  world.RunFor(1s);

  EXPECT_LT(world.TimeUntilQuiet(), 2s);
  EXPECT_EQ(world.ViewOf("c").control_plane_incarnation, 2u);
}

TEST(PeerLeaseTest, ARecoveryWithoutThemEndsAfterOutageMaxOrOnTheOperatorsWord) {
  for (const bool declared : {false, true}) {
    SimOptions options = WithOutageMax(60s);
    options.opens_store = options.recovers = true;
    LongOutageWorld world(kThree, options);
    SimLeaseAge age(world.time(), world.store(), 20s);
    world.Kill("a");
    world.Kill("b");
    world.RestoreStore();
    world.RunFor(10s);

    world.options().silent_members_are_gone = declared;
    world.Boot("d");

    EXPECT_NEAR(std::chrono::duration<double>(world.TimeUntilQuiet()).count(), declared ? 2 : 56,
                3);
  }
}

}  // namespace
}  // namespace quern::testing
