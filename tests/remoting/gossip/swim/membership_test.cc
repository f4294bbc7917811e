// Whole clusters. view_test.cc has the rules for single records.

#include <chrono>
#include <optional>

#include "members_fixture.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using absl::StatusCode;
using testing::IsOk;
using testing::StatusIs;

constexpr StatusCode kRefused = StatusCode::kFailedPrecondition;

class MembershipTest : public MembersFixture {
 protected:
  // Lets a member leave and exit, and returns the result.
  Status LeaveAndExit(SimMember& member) {
    std::optional<Status> result;
    member->Leave([&result](Status status) { result = std::move(status); });
    cluster_.time().RunUntil([&result] { return result.has_value(); }, 10s);
    cluster_.KillProcess(member);
    return result.value_or(absl::UnknownError("no result"));
  }

  // Returns how often running members have dialled.
  uint64_t Dials() {
    uint64_t dials = 0;
    for (const SimMember* member : cluster_.running()) dials += HostOf(member->index).sent.dials;
    return dials;
  }
};

TEST_F(MembershipTest, AJoinWithOneMemberReachesAllWithOneEvent) {
  Grow(3);
  SimMember& fourth = cluster_.Start({.membership = {.tags = {"web", "eu", "web"}}});

  ASSERT_THAT(cluster_.Join(fourth, "h2"), IsOk());

  EXPECT_EQ(fourth->live_count(), 4U);
  EXPECT_NE(cluster_[2]->Find(fourth.id), nullptr);
  RunFor(1min);
  EXPECT_TRUE(cluster_.Converged());
  EXPECT_EQ(StoriesAbout(fourth.id), Stories{"joined"});
  EXPECT_THAT(cluster_[0]->Find(fourth.id)->tags, ::testing::ElementsAre("eu", "web"));
}

TEST_F(MembershipTest, RefusesAnotherProtocolVersionWithAReason) {
  Grow(2);
  SimMember& newer = cluster_.Start({.membership = {.protocol_min = 2, .protocol_max = 3}});
  SimMember& bridge = cluster_.Start({.membership = {.protocol_max = 2}});

  EXPECT_THAT(cluster_.Join(newer, "h0"), FailsWith(kRefused, "protocol versions 2 to 3"));
  EXPECT_THAT(cluster_.Join(bridge, "h0"), IsOk());
  EXPECT_THAT(cluster_.Join(newer, bridge.address), IsOk());

  RunFor(1min);
  EXPECT_EQ(StoriesAbout(newer.id), (Stories{"", "joined"}));
  EXPECT_EQ(cluster_[0]->Find(newer.id), nullptr);
  EXPECT_EQ(cluster_[0]->stats().problems["version"], 2U);
}

TEST_F(MembershipTest, EitherSideRefusesAnApplicationVersion) {
  const auto only_one = [](std::string_view version) { return version.starts_with("1."); };
  SimMember& picky =
      cluster_.Start({.membership = {.application_version = "1.0", .accept_version = only_one}});
  SimMember& two = cluster_.Start({.membership = {.application_version = "2.0"}});
  SimMember& one = cluster_.Start({.membership = {.application_version = "1.7"}});

  EXPECT_THAT(cluster_.Join(two, picky.address), FailsWith(kRefused, "version \"2.0\""));
  EXPECT_THAT(cluster_.Join(picky, two.address), FailsWith(kRefused, "version \"2.0\""));
  EXPECT_THAT(cluster_.Join(one, picky.address), IsOk());

  RunFor(10s);
  EXPECT_EQ(StoriesAbout(two.id), Stories{""});
  EXPECT_EQ(two->live_count(), 1U);
}

TEST_F(MembershipTest, RefusesAJoinerThatCannotBeReached) {
  Grow(1);
  SimMember& joiner = cluster_.Start({.advertised = "elsewhere"});

  EXPECT_THAT(cluster_.Join(joiner, "h0"), FailsWith(kRefused, "reach the joiner at elsewhere"));
  EXPECT_EQ(cluster_[0]->live_count(), 1U);
}

TEST_F(MembershipTest, JoinPassesOnTheCarriersErrors) {
  Grow(1);

  EXPECT_THAT(cluster_.Join(cluster_[0], "h0"), StatusIs(StatusCode::kAlreadyExists));
  EXPECT_THAT(cluster_.Join(cluster_[0], "nowhere"), StatusIs(StatusCode::kUnavailable));
}

TEST_F(MembershipTest, RefusesTheIdOrNameOfARunningMember) {
  Grow(3);
  SimMember& same_name = cluster_.Start({.membership = {.name = "m1"}});
  SimMember& same_id = cluster_.Start({.id = cluster_[1].id});

  for (const char* seed : {"h0", "h1"}) {
    EXPECT_THAT(cluster_.Join(same_name, seed), FailsWith(kRefused, "m1 (h1) has the same name"));
    EXPECT_THAT(cluster_.Join(same_id, seed), FailsWith(kRefused, "m1 (h1) has the same id"));
  }

  RunFor(10s);
  EXPECT_TRUE(stories_.empty());
}

TEST_F(MembershipTest, ARestartElsewhereTakesOverItsIdAndNameAtOnce) {
  Grow(3);
  ASSERT_THAT(cluster_[1]->SetMetadata("old", 1), IsOk());
  RunFor(1s);
  cluster_.KillHost(cluster_[1]);
  SimMember& again = cluster_.Start({.membership = {.name = "m1"}, .id = cluster_[1].id});

  ASSERT_THAT(cluster_.Join(again, "h0"), IsOk());

  RunFor(30s);
  EXPECT_TRUE(cluster_.Converged());
  EXPECT_EQ(StoriesAbout(again.id), Stories{"updated suspect failed joined"});
  EXPECT_EQ(*cluster_[2]->Find(again.id), again->self());
}

TEST_F(MembershipTest, TheYoungerOfTwoProcessesWithOneIdStops) {
  Grow(3);
  SimMember& twin = cluster_.Start({.id = cluster_[1].id});
  SimMember& friend_of_twin = cluster_.Start();
  ASSERT_THAT(cluster_.Join(friend_of_twin, twin.address), IsOk());

  ASSERT_THAT(cluster_.Join(friend_of_twin, "h0"), IsOk());
  RunFor(1min);

  EXPECT_THAT(twin.expelled, FailsWith(kRefused, "two processes have the member id"));
  EXPECT_THAT(cluster_[1].expelled, IsOk());
  EXPECT_EQ(*friend_of_twin->Find(twin.id), cluster_[1]->self());
}

TEST_F(MembershipTest, ANewIdOnAnOldAddressEndsTheOldOne) {
  Grow(4);
  cluster_.KillHost(cluster_[3]);
  SimMember& successor = cluster_.Start({.address = "h3"});

  ASSERT_THAT(cluster_.Join(successor, "h0"), IsOk());

  EXPECT_TRUE(cluster_.AwaitConvergence(300ms));
  EXPECT_EQ(cluster_[1]->Find(cluster_[3].id)->state, MemberState::kFailed);
}

TEST_F(MembershipTest, AllMembersRestartAtOnce) {
  Grow(5);
  for (size_t i = 0; i < 5; ++i) cluster_.KillProcess(cluster_[i]);

  for (size_t i = 5; i-- > 0;) {
    cluster_.KeepJoining(cluster_.Start({.address = cluster_[i].address}), "h0");
    RunFor(1s);
  }

  EXPECT_TRUE(cluster_.AwaitConvergence(8s));
  EXPECT_EQ(cluster_[5]->Members().size(), 5U);
}

TEST_F(MembershipTest, AMemberThatLeavesIsNeitherSuspectedNorChased) {
  Grow(32);

  ASSERT_THAT(LeaveAndExit(cluster_[7]), IsOk());

  RunFor({});
  EXPECT_EQ(StoriesAbout(cluster_[7].id), Stories{"left"});
  const uint64_t dials = Dials();
  RunFor(2min);
  EXPECT_EQ(Dials(), dials);
  EXPECT_EQ(StoriesAbout(cluster_[7].id), Stories{"left"});
}

TEST_F(MembershipTest, AMemberThatMissesALeaveLearnsItFromOthers) {
  Grow(5);
  HostOf(0).side = 1;

  cluster_[4]->Leave([](const Status&) {});
  RunFor(200ms);
  cluster_.KillHost(cluster_[4]);
  cluster_.fabric().Heal();

  RunFor(30s);
  EXPECT_EQ(StoriesAbout(cluster_[4].id), Stories{"left"});
}

TEST_F(MembershipTest, ALeaveThatNoMemberHearsFails) {
  Grow(2);
  HostOf(0).side = 1;

  EXPECT_THAT(LeaveAndExit(cluster_[1]), StatusIs(StatusCode::kDeadlineExceeded));
}

TEST_F(MembershipTest, AMemberThatHasLeftRefusesJoins) {
  Grow(1);
  cluster_[0]->Leave([](const Status& result) { EXPECT_THAT(result, IsOk()); });
  SimMember& other = cluster_.Start();

  EXPECT_THAT(cluster_.Join(other, "h0"), FailsWith(kRefused, "has left"));
  EXPECT_THAT(cluster_.Join(cluster_[0], other.address), FailsWith(kRefused, "has left"));
}

TEST_F(MembershipTest, ADeadHostIsSuspectAndThenFailedOnEverySurvivor) {
  Grow(32);

  for (const size_t victim : {0, 1, 30}) {
    cluster_.KillHost(cluster_[victim]);
    EXPECT_TRUE(cluster_.AwaitConvergence(7s));
    EXPECT_EQ(StoriesAbout(cluster_[victim].id), Stories{"suspect failed"});
  }
}

TEST_F(MembershipTest, TheSmallestClustersReachAVerdict) {
  Grow(3);

  for (const size_t victim : {2, 1}) {
    cluster_.KillHost(cluster_[victim]);
    EXPECT_TRUE(cluster_.AwaitConvergence(5s)) << victim;
  }
}

TEST_F(MembershipTest, ACrashedProcessFailsWithinASecond) {
  Grow(32);
  RunFor(10s);  // no connection is open any more

  cluster_.KillProcess(cluster_[9]);

  EXPECT_TRUE(cluster_.AwaitConvergence(1s));
  EXPECT_EQ(StoriesAbout(cluster_[9].id), Stories{"suspect failed"});
}

TEST_F(MembershipTest, ASuspectThatIsAliveRefutes) {
  Grow(32);
  const uint64_t incarnation = cluster_[4]->self().incarnation;

  cluster_[4].executor->Freeze();
  cluster_.Await([this] { return Count("suspect") > 0; }, 10s);
  RunFor(1s);
  cluster_[4].executor->Thaw();

  RunFor(30s);
  EXPECT_EQ(StoriesAbout(cluster_[4].id), Stories{"suspect alive"});
  EXPECT_GT(cluster_[0]->Find(cluster_[4].id)->incarnation, incarnation);
}

TEST_F(MembershipTest, AStalledMemberDoubtsItselfAndAccusesNoOther) {
  Grow(8);

  for (int round = 0; round < 20; ++round) {
    cluster_[0].executor->Freeze();
    RunFor(8s);
    cluster_[0].executor->Thaw();
    RunFor(500us);  // it stalls again before its ping is answered
  }

  EXPECT_EQ(cluster_[0]->stats().health, limits::kHealthScoreMax);
  EXPECT_EQ(Count("suspect", /*first=*/1), 0U);
  RunFor(1min);
  EXPECT_TRUE(cluster_.Converged());
  EXPECT_EQ(cluster_[0]->stats().health, 0);
}

TEST_F(MembershipTest, IndirectProbesBridgeABlockedLink) {
  Grow(5);

  cluster_.fabric().Block("h0", "h1");
  RunFor(2min);

  EXPECT_GT(cluster_[0]->stats().indirect_probes, 0U);
  EXPECT_EQ(Count("suspect"), 0U);
}

TEST_F(MembershipTest, ProbesFallBackToConnections) {
  Grow(5);
  HostOf(2).drops_datagrams = true;

  RunFor(2min);
  EXPECT_EQ(Count("suspect"), 0U);

  cluster_.SetTiming({.reliable_probes = false});
  RunFor(10s);
  EXPECT_GT(Count("suspect"), 0U);
}

TEST_F(MembershipTest, APartitionHealsWithoutVerdictsWithinASide) {
  Grow(5);
  HostOf(3).side = HostOf(4).side = 1;
  RunFor(60s);
  ASSERT_EQ(cluster_[0]->live_count(), 3U);
  ASSERT_EQ(cluster_[4]->live_count(), 2U);

  cluster_.fabric().Heal();

  EXPECT_TRUE(cluster_.AwaitConvergence(30s));
  EXPECT_EQ((stories_[{0, cluster_[4].id}]), "suspect failed joined");
  EXPECT_THAT((stories_[{0, cluster_[1].id}]), ::testing::Not(::testing::HasSubstr("failed")));
}

TEST_F(MembershipTest, TwoClustersMergeThroughOneJoin) {
  Grow(20);
  for (size_t i = 20; i < 40; ++i) cluster_.KeepJoining(cluster_.Start(), "h20");
  RunFor(5s);

  ASSERT_THAT(cluster_.Join(cluster_[25], "h5"), IsOk());

  EXPECT_TRUE(cluster_.AwaitConvergence(10s));
}

TEST_F(MembershipTest, AFailedAddressIsChasedWithBackoffUntilAProcessIsThere) {
  Grow(2);
  cluster_.KillProcess(cluster_[1]);
  RunFor(10s);
  const uint64_t dials = Dials();

  RunFor(1h);
  EXPECT_THAT(Dials() - dials, ::testing::AllOf(::testing::Gt(12U), ::testing::Lt(30U)));
  cluster_.Start({.address = "h1"});

  EXPECT_TRUE(cluster_.AwaitConvergence(Timing().reconnect_max));
}

TEST_F(MembershipTest, TombstonesExpireEverywhereAndDoNotReturn) {
  cluster_.SetTiming({.failed_retention = 40s, .left_retention = 20s});
  Grow(5);
  cluster_.KillProcess(cluster_[3]);
  ASSERT_THAT(LeaveAndExit(cluster_[4]), IsOk());
  RunFor(10s);
  ASSERT_TRUE(cluster_.Grow(1));

  RunFor(2min);

  EXPECT_EQ(StoriesAbout(cluster_[3].id), (Stories{"", "suspect failed removed"}));
  EXPECT_EQ(StoriesAbout(cluster_[4].id), (Stories{"", "left removed"}));
  EXPECT_TRUE(cluster_.Converged());
  EXPECT_FALSE(cluster_[0]->IsSettledAddress("h4"));
}

TEST_F(MembershipTest, ForgetEndsTheChaseOnAllMembers) {
  Grow(3);
  EXPECT_THAT(cluster_[0]->Forget(cluster_[2].id), StatusIs(kRefused));
  cluster_.KillProcess(cluster_[2]);
  RunFor(5s);

  ASSERT_THAT(cluster_[0]->Forget(cluster_[2].id), IsOk());

  RunFor(1s);
  const uint64_t dials = Dials();
  RunFor(10min);
  EXPECT_EQ(Dials(), dials);
  EXPECT_EQ(StoriesAbout(cluster_[2].id),
            (Stories{"suspect failed left", "suspect failed left removed"}));
  EXPECT_THAT(cluster_[0]->Forget(cluster_[2].id), StatusIs(StatusCode::kNotFound));
}

TEST_F(MembershipTest, DisconnectPartsTwoMembersUntilAnExplicitJoin) {
  Grow(3);

  ASSERT_THAT(cluster_[0]->Disconnect(cluster_[1].id), IsOk());

  RunFor(2min);
  EXPECT_EQ(StoriesAbout(cluster_[0].id), (Stories{"", "left removed"}));
  EXPECT_EQ(StoriesAbout(cluster_[1].id), (Stories{"", "left removed"}));
  EXPECT_THAT(cluster_[0]->Disconnect(cluster_[1].id), StatusIs(StatusCode::kNotFound));
  EXPECT_THAT(cluster_.Join(cluster_[1], "h0"), FailsWith(kRefused, "disconnected"));
  EXPECT_THAT(cluster_.Join(cluster_[1], "h0", /*reconnect=*/true), IsOk());
  EXPECT_TRUE(cluster_.Converged());
}

TEST_F(MembershipTest, TimingChangesWhileItRuns) {
  cluster_.SetTiming(Timing::Wan());
  Grow(5);
  EXPECT_THAT(cluster_[0]->SetTiming({.gossip_fanout = 0}), StatusIs(StatusCode::kInvalidArgument));

  cluster_.SetTiming(Timing::Local());
  cluster_.KillHost(cluster_[4]);

  EXPECT_TRUE(cluster_.AwaitConvergence(2500ms));
}

TEST_F(MembershipTest, MetadataChangesWithinTheDelayAreOneEvent) {
  Grow(32);
  cluster_.fabric().faults() = {.loss = 0.1, .duplication = 0.2, .jitter = 20ms};

  ASSERT_THAT(cluster_[3]->SetMetadata("load", 0.7), IsOk());
  RunFor(10ms);
  ASSERT_THAT(cluster_[3]->SetMetadata("since", WallTime(5s)), IsOk());
  RunFor(2s);

  EXPECT_EQ(StoriesAbout(cluster_[3].id), Stories{"updated"});
  EXPECT_EQ(cluster_[20]->Find(cluster_[3].id)->metadata, cluster_[3]->self().metadata);
}

TEST_F(MembershipTest, LargeMetadataIsFetchedAndThenOnlyChangedKeysTravel) {
  Grow(20);
  SimMember& writer = cluster_[3];
  ASSERT_THAT(writer->SetMetadata("large", std::string(60'000, 'x')), IsOk());
  RunFor(1s);
  ASSERT_TRUE(cluster_.Converged());
  const uint64_t bytes = HostOf(3).sent.bytes;

  ASSERT_THAT(writer->SetMetadata("load", 1), IsOk());
  RunFor(1s);

  EXPECT_LT(HostOf(3).sent.bytes - bytes, 10'000U);
  SimMember& late = cluster_.Start();
  ASSERT_THAT(cluster_.Join(late, "h9"), IsOk());
  EXPECT_EQ(late->Find(writer.id)->metadata, writer->self().metadata);
  EXPECT_TRUE(writer->EraseMetadata("large"));
  RunFor(1s);
  EXPECT_EQ(late->Find(writer.id)->metadata.size(), 1U);
}

TEST_F(MembershipTest, AJoinerGetsMoreMetadataThanOneExchangeHolds) {
  Grow(40);
  for (SimMember* member : cluster_.running()) {
    ASSERT_THAT((*member)->SetMetadata("large", std::string(60'000, 'x')), IsOk());
  }
  ASSERT_TRUE(cluster_.AwaitConvergence(10s));

  ASSERT_THAT(cluster_.Join(cluster_.Start(), "h0"), IsOk());

  EXPECT_TRUE(cluster_.AwaitConvergence(1s));
}

TEST_F(MembershipTest, AntiEntropyRepairsWhatGossipHasMissed) {
  Grow(5);
  HostOf(0).side = 1;
  ASSERT_THAT(cluster_[1]->SetMetadata("k", "v"), IsOk());
  RunFor(400ms);
  ASSERT_EQ(cluster_[1]->stats().rumors + cluster_[2]->stats().rumors, 0U);

  cluster_.fabric().Heal();

  EXPECT_TRUE(cluster_.AwaitConvergence(3s));
  EXPECT_EQ(cluster_[0]->Find(cluster_[1].id)->metadata.AsText("k"), "v");
}

TEST_F(MembershipTest, EqualViewsOpenNoConnection) {
  Grow(32);
  const uint64_t dials = Dials();

  RunFor(2min);

  EXPECT_EQ(Dials(), dials);
}

TEST_F(MembershipTest, NeighborsAreSymmetric) {
  Grow(32);

  for (const SimMember* member : cluster_.running()) {
    for (const Member* neighbor : (*member)->Neighbors()) {
      SimMember& other = cluster_[std::stoul(neighbor->name.substr(1))];
      EXPECT_THAT(other->Neighbors(), ::testing::Contains(other->Find(member->id)));
    }
  }
}

TEST(MembershipChaosTest, ViewsAgreeAfterRandomFaults) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    testing::SimMembers cluster(seed, {.reconnect_max = 10s});
    ASSERT_TRUE(cluster.Grow(seed % 2 == 0 ? 6 : 24));
    cluster.fabric().faults() = {.loss = 0.2, .duplication = 0.1, .jitter = 50ms};
    for (int step = 0; step < 40; ++step) {
      Random& random = cluster.random();
      testing::SimMember& member =
          *cluster.running()[1 + random.Below(cluster.running().size() - 1)];
      const uint64_t fault = random.Below(6);
      if (fault == 0) cluster.fabric().Host(member.address).side ^= 1;
      if (fault == 1) member.executor->Freeze();
      if (fault == 2) {
        ASSERT_THAT(member->SetMetadata("k", std::string(random.Below(999), 'x')), IsOk());
      }
      if (fault >= 4) {
        fault == 4 ? cluster.KillHost(member) : cluster.KillProcess(member);
        const MemberId id = random.Below(2) == 0 ? member.id : MemberId();
        cluster.KeepJoining(cluster.Start({.id = id, .address = member.address}), "h0");
      }
      cluster.time().RunFor(Duration(random.Below(Duration(2s).count())));
    }

    cluster.fabric().Heal();
    cluster.fabric().faults() = {};
    for (const testing::SimMember* member : cluster.running()) member->executor->Thaw();

    EXPECT_TRUE(cluster.AwaitConvergence(1min)) << "seed " << seed;
  }
}

}  // namespace
}  // namespace quern::gossip
