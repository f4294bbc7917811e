#include "home/home_protocol.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "home_world.h"

namespace quern::datacenter {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

// Notes its calls, and fails them while it is broken.
struct NotingMirror : HomeMirror {
  void Flush(uint64_t, Done done) override { Note("flush", done); }
  void Reconcile(uint64_t, Done done) override { Note("reconcile", done); }
  void Note(const char* call, const Done& done) {
    if (!broken) calls.emplace_back(call);
    done(broken ? absl::UnavailableError("away") : absl::OkStatus());
  }

  std::vector<std::string> calls;
  bool broken = false;
};

class HomeProtocolTest : public ::testing::Test, protected HomeWorld {
 protected:
  static uint64_t GenerationAt(const Site& site, const std::string& home) {
    return site.members.back()->protocol().table().Find(home)->generation;
  }

  // Calls Claims::Find() and returns the home, or the code of the error.
  std::string Claim(HomeNode& node, const std::string& key, const std::string& proposal,
                    Duration timeout = 5s) {
    std::optional<std::string> result;
    node.protocol().claims().Find(
        {"account", key}, proposal, TimeAfter(time.Now(), timeout), [&](const auto& home) {
          result = home.ok() ? *home : absl::StatusCodeToString(home.status().code());
        });
    time.RunUntil([&] { return result.has_value(); }, 10s);
    return result.value_or("no answer");
  }
};

TEST(HomeTermTest, TermsAreStoredSoTheyNeverChange) {
  EXPECT_EQ(TermOf("a", 1), 1'555'641'996U);  // FNV-1a of "a" is 0xaf63dc4c8601ec8c
  EXPECT_EQ(TermOf("a", 2), 2'555'641'996U);
}

TEST_F(HomeProtocolTest, ASearchWithoutTimeLeftEndsOnceAfterALoss) {
  HomeNode& node = *Add("west").members[0];
  RunFor(1s);
  ASSERT_EQ(Claim(node, "first", "west"), "west");  // so the next search begins with a creation

  node.plane().has_lost_writes = true;

  EXPECT_EQ(Claim(node, "second", "west", Duration::zero()), "UNAVAILABLE");
}

TEST_F(HomeProtocolTest, NoHomeIsClaimedWhileTheStoreIsBeingChecked) {
  HomeNode& node = *Add("west").members[0];
  RunFor(1s);
  ASSERT_EQ(Claim(node, "first", "west"), "west");

  node.plane().is_being_checked = true;

  EXPECT_EQ(Claim(node, "second", "west"), "UNAVAILABLE");
  node.plane().is_being_checked = false;
  EXPECT_EQ(Claim(node, "second", ""), "NOT_FOUND");
}

TEST_F(HomeProtocolTest, EachDatacenterServesItsOwnHomeOnAllMembers) {
  const Site& west = Add("west", 3);
  Add("east", 3);

  RunFor(1s);

  for (HomeNode* node : west.members) {
    EXPECT_TRUE(node->protocol().member().Serves(TermOf("west", 1)));
    EXPECT_FALSE(node->protocol().member().Serves(TermOf("east", 1)));
    EXPECT_EQ(node->protocol().Published().size(), 2U);
  }
}

TEST_F(HomeProtocolTest, ASilentDatacenterStopsServingBeforeItsSuccessorBegins) {
  const Site& west = Add("west", 3);
  const Site& east = Add("east", 3);
  RunFor(30s);

  CutOff(west, true);

  EXPECT_TRUE(RunUntilServed("west", "", 16s));
  EXPECT_TRUE(RunUntilServed("west", "east", 5s));
  RunFor(1s);
  EXPECT_EQ(GenerationAt(east, "west"), 2U);
}

TEST_F(HomeProtocolTest, ADatacenterThatReturnsEndsItsGrainsAndGetsItsHomeBackAfterALease) {
  const Site& west = Add("west", 2);
  Add("east", 2);
  RunFor(30s);
  west.members[1]->grains[TermOf("west", 1)] = 5;
  CutOff(west, true);
  RunFor(60s);

  CutOff(west, false);
  RunFor(15s);

  EXPECT_EQ(Servers("west"), "east");
  EXPECT_EQ(west.members[1]->grains[TermOf("west", 1)], 0U);
  EXPECT_TRUE(RunUntilServed("west", "west", 10s));
  RunFor(1s);
  EXPECT_EQ(GenerationAt(west, "west"), 3U);
}

TEST_F(HomeProtocolTest, ALeaseCountsFromWhenTheMemberAsked) {
  const Site& west = Add("west", 3);
  Add("east");
  west.members[2]->reply_delay = 10s;
  RunFor(40s);
  ASSERT_TRUE(west.members[2]->protocol().member().Serves(TermOf("west", 1)));

  CutOff(west, true);

  EXPECT_TRUE(RunUntilServed("west", "", 16s));
  EXPECT_TRUE(RunUntilServed("west", "east", 5s));
}

TEST_F(HomeProtocolTest, TheDeputyRenewsWhileTheCoordinatorHangs) {
  const Site& west = Add("west", 3);
  Add("east");
  RunFor(30s);

  west.members[0]->SetPaused(true);

  const auto has_gap = [&] {
    return !west.members[2]->protocol().member().Serves(TermOf("west", 1));
  };
  EXPECT_FALSE(time.RunUntil(has_gap, 2min));
}

TEST_F(HomeProtocolTest, TheDeputyGivesLeasesWhileTheCoordinatorIsCutOffFromTheMembers) {
  const Site& west = Add("west", 3);
  Add("east");
  RunFor(30s);

  west.members[0]->cut_from_members = true;

  const auto has_gap = [&] {
    return !west.members[2]->protocol().member().Serves(TermOf("west", 1));
  };
  EXPECT_FALSE(time.RunUntil(has_gap, 2min));
}

TEST_F(HomeProtocolTest, AKeeperWithAShorterLeaseDoesNotShortenTheWaitOfSuccessors) {
  Site& west = Add("west");
  Join(west, {}, cluster::LeaseTimes().DividedBy(10));
  Add("east");
  RunFor(30s);
  store.CutOff(west.members[0]->name(), true);
  RunFor(2s);

  CutOff(west, true);

  EXPECT_TRUE(RunUntilServed("west", "east", 30s));
}

TEST_F(HomeProtocolTest, AnOutageOfTheControlPlaneMovesNoHome) {
  const Site& west = Add("west");
  const Site& east = Add("east");
  RunFor(30s);
  CutOff(west, true);
  CutOff(east, true);
  RunFor(5min);

  CutOff(east, false);
  RunFor(10s);
  CutOff(west, false);
  RunFor(1min);

  EXPECT_EQ(Servers("west"), "west");
  EXPECT_EQ(GenerationAt(east, "west"), 1U);
}

TEST_F(HomeProtocolTest, TheFirstSuccessorThatIsAliveTakesAllHomes) {
  const HomeOptions order{.successors = {"nowhere", "west", "north", "east"}};
  const Site& west = Add("west", 1, order);
  const Site& north = Add("north", 1, order);
  Add("east", 1, order);
  RunFor(30s);

  CutOff(west, true);
  EXPECT_TRUE(RunUntilServed("west", "north", 22s));
  CutOff(north, true);

  EXPECT_TRUE(RunUntilServed("west", "east", 22s));
  EXPECT_TRUE(RunUntilServed("north", "east", 1s));
}

TEST_F(HomeProtocolTest, ASuccessorMayBeNamedInAnyLetterCase) {
  const Site& west = Add("west", 1, {.successors = {"EAST"}});
  Add("east");
  RunFor(30s);

  CutOff(west, true);

  EXPECT_TRUE(RunUntilServed("west", "east", 22s));
}

TEST_F(HomeProtocolTest, ADatacenterThatIsNoSuccessorTakesNothing) {
  const Site& west = Add("west", 1, {.successors = {"north"}});
  Add("east");
  RunFor(30s);

  CutOff(west, true);
  RunFor(5min);

  EXPECT_EQ(Servers("west"), "");
}

TEST_F(HomeProtocolTest, AManualFailoverWaitsForADrainAndStillForTheLease) {
  const Site& west = Add("west", 1, {.failover_after = Duration::max()});
  const Site& north = Add("north", 1, {.failover_after = Duration::max()});
  Add("east");
  RunFor(30s);
  CutOff(west, true);
  RunFor(1h);
  ASSERT_EQ(Servers("west"), "");
  CutOff(north, true);
  north.members[0]->SetPaused(true);

  SetDrained("west", true, "east");
  SetDrained("north", true);

  EXPECT_TRUE(RunUntilServed("west", "east", 1s));
  EXPECT_TRUE(RunUntilServed("north", "east", 22s));
}

TEST_F(HomeProtocolTest, ADrainMovesTheHomeWithoutWaitingForALease) {
  NotingMirror mirror;
  const Site& west = Add("west", 2, {.mirror = &mirror});
  Add("east");
  Add("north");
  RunFor(30s);
  west.members[1]->grains[TermOf("west", 1)] = 5;

  SetDrained("west", true, "north");

  EXPECT_TRUE(RunUntilServed("west", "north", 1500ms));
  EXPECT_EQ(west.members[1]->grains[TermOf("west", 1)], 0U);
  EXPECT_THAT(mirror.calls, ElementsAre("reconcile", "flush", "flush"));
  SetDrained("west", false);
  EXPECT_TRUE(RunUntilServed("west", "west", 1500ms));
}

TEST_F(HomeProtocolTest, ADrainWaitsForTheLeaseOfAMemberWhoseGrainsHang) {
  NotingMirror mirror;
  const Site& west = Add("west", 2, {.mirror = &mirror});
  Add("east");
  RunFor(30s);
  west.members[1]->grains[TermOf("west", 1)] = 1;
  west.members[1]->grains_hang = true;

  SetDrained("west", true);

  EXPECT_TRUE(RunUntilServed("west", "east", 23s));
  EXPECT_THAT(mirror.calls, ElementsAre("reconcile", "flush", "reconcile"));
}

TEST_F(HomeProtocolTest, AReplyFromBeforeTheDrainDoesNotReviveALease) {
  const Site& west = Add("west", 3);
  Add("east");
  RunFor(30s);
  west.members[2]->reply_delay = 5s;
  RunFor(3s);
  west.members[2]->reply_delay = 0s;

  SetDrained("west", true);

  EXPECT_TRUE(RunUntilServed("west", "east", 1500ms));
  RunFor(10s);
}

TEST_F(HomeProtocolTest, AHomeStaysWhileItsStateCannotBeCopied) {
  NotingMirror mirror;
  mirror.broken = true;
  Add("west", 1, {.mirror = &mirror});
  Add("east");
  RunFor(30s);

  SetDrained("west", true);
  RunFor(5min);

  EXPECT_EQ(Servers("west"), "west");
  mirror.broken = false;
  EXPECT_TRUE(RunUntilServed("west", "east", 4s));
}

TEST_F(HomeProtocolTest, AHomeMovesWithoutTheCopyIfItsHolderLacksTheGlobalDatabase) {
  NotingMirror mirror;
  mirror.broken = true;
  cluster::internal::Fitness& fitness = Add("west", 1, {.mirror = &mirror}).members[0]->fitness;
  Add("east");
  RunFor(30s);

  for (int i = 0; i < 17; ++i) fitness.Advance(1s, 0s, cluster::internal::kLacksGlobalDatabase);
  fitness.Decide({});

  EXPECT_TRUE(RunUntilServed("west", "east", 23s));
}

TEST_F(HomeProtocolTest, AnUndrainDuringTheMoveKeepsTheHomeUnderANewTerm) {
  const Site& west = Add("west", 2);
  Add("east");
  RunFor(30s);
  west.members[1]->grains[TermOf("west", 1)] = 1;
  west.members[1]->grains_hang = true;
  SetDrained("west", true);
  RunFor(3s);

  SetDrained("west", false);
  west.members[1]->grains_hang = false;
  RunFor(3s);

  EXPECT_EQ(Servers("west"), "west");
  EXPECT_EQ(GenerationAt(west, "west"), 2U);
}

TEST_F(HomeProtocolTest, TheDeputyFinishesTheMoveOfACrashedCoordinator) {
  Site& west = Add("west", 3);
  Add("east");
  RunFor(30s);
  HomeNode& coordinator = *west.members[0];
  SetDrained("west", true);
  ASSERT_TRUE(
      time.RunUntil([&] { return coordinator.protocol().table().Find("west")->moving; }, 1s));

  coordinator.SetPaused(true);
  Evict(west, coordinator);

  EXPECT_TRUE(RunUntilServed("west", "east", 4s));
}

TEST_F(HomeProtocolTest, TheLastMemberThatLeavesLetsItsHomeMoveAtOnce) {
  const Site& west = Add("west");
  Add("east");
  RunFor(30s);

  west.members[0]->protocol().member().EndLeases();
  west.members[0]->protocol().OnLeft([] {});

  EXPECT_TRUE(RunUntilServed("west", "east", 500ms));
}

TEST_F(HomeProtocolTest, AnEvacuationPassesOverASuccessorThatHasJustDied) {
  Site& west = Add("west", 1, {.successors = {"east", "north"}});
  const Site& east = Add("east");
  Add("north");
  RunFor(30s);
  CutOff(east, true);
  RunFor(200ms);
  HomeProtocol& last = west.members[0]->protocol();
  const HomeInfo home = *last.table().Find("west");
  ASSERT_FALSE(last.Evacuate(home));

  west.view.members[0].departs = true;
  last.OnView(west.view);
  ASSERT_TRUE(last.Evacuate(home));

  EXPECT_TRUE(RunUntilServed("west", "north", 6s));
  RunFor(1s);
  EXPECT_EQ(last.table().Find("west")->generation, 2U);
}

TEST_F(HomeProtocolTest, MembersThatLeaveTogetherLetTheirHomeMoveAtOnceInAnyOrder) {
  Add("east");
  std::array<size_t, 3> order = {0, 1, 2};
  do {
    for (const Duration gap : {0ms, 20ms, 60ms, 200ms}) {
      const std::string name = absl::StrCat("west", registry.size());
      Site& west = Add(name, 3, {.successors = {"east"}});
      RunFor(30s);
      const std::vector<HomeNode*> nodes = west.members;

      for (const size_t next : order) {
        Leave(west, *nodes[next]);
        nodes[next]->protocol().OnLeft([] {});
        RunFor(gap);
      }

      EXPECT_TRUE(RunUntilServed(name, "east", 1s)) << name;
    }
  } while (std::ranges::next_permutation(order).found);
}

TEST_F(HomeProtocolTest, TheLastMemberDoesNotCloseTheLeaseOfANodeThatJoinedAfterIt) {
  Site& west = Add("west");
  Add("east");
  RunFor(30s);
  HomeNode& former = *west.members[0];
  Leave(west, former);
  Join(west);
  ASSERT_TRUE(RunUntilServed("west", "west", 5s));

  former.protocol().OnLeft([] {});
  RunFor(1min);

  EXPECT_TRUE(west.members[0]->protocol().member().Serves(TermOf("west", 1)));
}

TEST_F(HomeProtocolTest, ASecondClusterWithTheSameNameServesOnlyAfterTheFirstHasGone) {
  const Site& first = Add("west");
  RunFor(5s);
  const Site& second = Add("west");
  RunFor(2min);
  ASSERT_TRUE(second.members[0]->serving_until.empty());

  CutOff(first, true);
  RunFor(25s);
  CutOff(first, false);
  RunFor(2min);

  EXPECT_TRUE(second.members[0]->protocol().member().Serves(TermOf("west", 2)));
  EXPECT_FALSE(first.members[0]->serving_until.contains(TermOf("west", 2)));
}

TEST_F(HomeProtocolTest, TheFirstClaimOfAGrainWinsAlsoIfItsAnswerIsLost) {
  HomeNode& west = *Add("west").members[0];
  HomeNode& east = *Add("east").members[0];
  store.SetFaultShares(west.name(), {.applied_unanswered = 1});

  EXPECT_EQ(Claim(east, "ann", ""), "NOT_FOUND");
  EXPECT_EQ(Claim(west, "ann", "west"), "west");
  EXPECT_EQ(Claim(east, "ann", "east"), "west");
}

TEST_F(HomeProtocolTest, AStaleReadNeverYieldsASecondClaim) {
  HomeNode& west = *Add("west").members[0];
  HomeNode& east = *Add("east").members[0];
  store.ServeStaleReads(east.name(), true);
  ASSERT_EQ(Claim(west, "ann", "west"), "west");

  EXPECT_EQ(Claim(east, "ann", "east"), "UNAVAILABLE");
}

TEST_F(HomeProtocolTest, AKnownClaimNeedsNoControlPlane) {
  const Site& west = Add("west");
  ASSERT_EQ(Claim(*west.members[0], "ann", "west"), "west");

  CutOff(west, true);

  EXPECT_EQ(Claim(*west.members[0], "ann", ""), "west");
  EXPECT_EQ(Claim(*west.members[0], "bob", "west"), "UNAVAILABLE");
}

}  // namespace
}  // namespace quern::datacenter
