#include <chrono>

#include "members_fixture.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using absl::StatusCode;
using ::testing::ElementsAre;
using testing::IsOk;
using testing::StatusIs;
using Payloads = std::vector<std::string>;

class BroadcasterTest : public MembersFixture {
 protected:
  void Send(size_t origin, const std::string& payload) {
    ASSERT_THAT(cluster_[origin].broadcaster->Broadcast(payload), IsOk());
    sent_[origin].push_back(payload);
  }

  const Payloads& Received(size_t member, size_t origin) {
    return received_[{member, cluster_[origin].id}];
  }

  // Returns the running members that have not received exactly what the others have sent.
  std::set<size_t> Incomplete() {
    std::set<size_t> members;
    for (const SimMember* member : cluster_.running()) {
      for (const auto& [origin, payloads] : sent_) {
        const bool own = origin == member->index;
        if (Received(member->index, origin) != (own ? Payloads() : payloads)) {
          members.insert(member->index);
        }
      }
    }
    return members;
  }

  uint64_t Total(uint64_t BroadcastStats::* counter) {
    uint64_t total = 0;
    for (const SimMember* member : cluster_.running())
      total += member->broadcaster->stats().*counter;
    return total;
  }

  std::map<size_t, Payloads> sent_;
};

class BroadcasterSizeTest : public BroadcasterTest, public ::testing::WithParamInterface<size_t> {};
INSTANTIATE_TEST_SUITE_P(DirectAndTree, BroadcasterSizeTest, ::testing::Values(5, 32));

TEST_P(BroadcasterSizeTest, DeliversOnceAndInOrderDespiteLossAndDuplicates) {
  Grow(GetParam());
  cluster_.fabric().faults() = {.loss = 0.1, .duplication = 0.2, .jitter = 10ms};

  for (size_t i = 0; i < 300; ++i) {
    Send(i % 3, std::to_string(i));
    RunFor(5ms);
  }
  RunFor(20s);

  EXPECT_EQ(Incomplete(), std::set<size_t>());
  EXPECT_EQ(Total(&BroadcastStats::lost), 0U);
}

TEST_P(BroadcasterSizeTest, SendsOneCopyPerMemberOnceSettled) {
  Grow(GetParam());
  Send(0, "first");
  RunFor(1s);
  const uint64_t copies = Total(&BroadcastStats::copies);

  Send(0, "second");
  RunFor(1s);

  EXPECT_EQ(Total(&BroadcastStats::copies) - copies, GetParam() - 1);
  EXPECT_EQ(Incomplete(), std::set<size_t>());
}

TEST_P(BroadcasterSizeTest, APayloadAboveADatagramReachesAll) {
  Grow(GetParam());

  Send(1, std::string(100'000, 'x'));
  Send(1, "");
  RunFor(1s);

  EXPECT_EQ(Incomplete(), std::set<size_t>());
}

TEST_P(BroadcasterSizeTest, RepairsTheLastMessageAfterItsOriginHasDied) {
  Grow(GetParam());
  HostOf(3).side = 1;
  Send(0, "last words");
  RunFor(100ms);
  cluster_.KillHost(cluster_[0]);
  RunFor(10s);
  ASSERT_EQ(Incomplete(), std::set<size_t>{3});

  cluster_.fabric().Heal();
  RunFor(15s);

  EXPECT_EQ(Incomplete(), std::set<size_t>());
}

TEST_P(BroadcasterSizeTest, ALateJoinerGetsOnlyNewMessages) {
  Grow(GetParam());
  for (const Duration age : {40s, 10s, 1s}) {
    Send(0, "old");
    RunFor(age);
  }
  SimMember& late = cluster_.Start();
  ASSERT_THAT(cluster_.Join(late, "h1"), IsOk());

  Send(0, "new");  // the origin may not know the joiner yet
  RunFor(5s);

  EXPECT_THAT(Received(late.index, 0), ElementsAre("new"));
  EXPECT_EQ(Total(&BroadcastStats::lost), 0U);
}

TEST_P(BroadcasterSizeTest, AJoinersFirstMessageReachesMembersThatDoNotKnowItYet) {
  Grow(GetParam());
  cluster_.fabric().SetFilter([](const auto& /*from*/, const auto& to) { return to == "h2"; });
  SimMember& joiner = cluster_.Start();
  ASSERT_THAT(cluster_.Join(joiner, "h1"), IsOk());

  Send(joiner.index, "hello");
  RunFor(200ms);
  ASSERT_EQ(cluster_[2]->Find(joiner.id), nullptr);
  cluster_.fabric().SetFilter(nullptr);
  RunFor(5s);

  EXPECT_EQ(Incomplete(), std::set<size_t>());
}

TEST_F(BroadcasterTest, TheTreeSurvivesTheLossOfAQuarterOfTheMembers) {
  Grow(40);

  for (size_t i = 0; i < 100; ++i) {
    Send(0, std::to_string(i));
    if (i % 10 == 5) cluster_.KillHost(cluster_[1 + i / 10]);
    RunFor(20ms);
  }
  RunFor(20s);

  EXPECT_EQ(Incomplete(), std::set<size_t>());
  EXPECT_GT(Total(&BroadcastStats::repairs), 0U);
}

TEST_F(BroadcasterTest, AMemberThatWasCutOffForTooLongSkipsAndCounts) {
  Grow(3);
  Send(0, "before");
  RunFor(1s);
  HostOf(2).side = 1;
  Send(0, "missed");
  Send(0, "missed");
  RunFor(40s);
  cluster_.fabric().Heal();
  ASSERT_TRUE(cluster_.AwaitConvergence(1min));

  Send(0, "after");
  RunFor(10s);

  EXPECT_THAT(Received(2, 0), ElementsAre("before", "after"));
  EXPECT_EQ(cluster_[2].broadcaster->stats().lost, 2U);
}

TEST_F(BroadcasterTest, AnOriginThatRestartsWithItsIdBeginsAnew) {
  Grow(3);
  Send(0, "first run");
  RunFor(1s);
  cluster_.KillProcess(cluster_[0]);
  SimMember& again = cluster_.Start({.id = cluster_[0].id, .address = "h0"});
  ASSERT_THAT(cluster_.Join(again, "h1"), IsOk());

  Send(again.index, "second run");
  RunFor(2s);

  EXPECT_THAT(Received(2, 0), ElementsAre("first run", "second run"));
}

TEST_F(BroadcasterTest, RefusesAPayloadAboveTheLimitAndAfterALeave) {
  Grow(2);
  Broadcaster& broadcaster = *cluster_[0].broadcaster;

  Send(0, std::string(broadcaster.payload_bytes_max(), 'x'));
  EXPECT_THAT(broadcaster.Broadcast(std::string(broadcaster.payload_bytes_max() + 1, 'x')),
              StatusIs(StatusCode::kInvalidArgument));
  cluster_[0]->Leave([](const Status&) {});
  EXPECT_THAT(broadcaster.Broadcast("late"), StatusIs(StatusCode::kFailedPrecondition));

  RunFor(1s);
  EXPECT_EQ(Incomplete(), std::set<size_t>());
}

TEST_F(BroadcasterTest, TheWindowAndTheStoreAreBounded) {
  Grow(2);
  cluster_[1].on_broadcast = nullptr;
  Broadcaster& broadcaster = *cluster_[0].broadcaster;
  const std::string payload(1'000'000, 'x');

  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < 8; ++i) ASSERT_THAT(broadcaster.Broadcast(payload), IsOk());
    EXPECT_THAT(broadcaster.Broadcast(payload), StatusIs(StatusCode::kResourceExhausted));
    EXPECT_FALSE(broadcaster.Acknowledged());
    RunFor(200ms);
    EXPECT_TRUE(broadcaster.Acknowledged());
  }

  EXPECT_EQ(cluster_[1].broadcaster->stats().delivered, 40U);
  EXPECT_LE(broadcaster.stats().stored_bytes, limits::kBroadcastStoreBytesMax);
  RunFor(40s);
  EXPECT_EQ(broadcaster.stats().stored_bytes, 0U);
}

TEST_F(BroadcasterTest, AReceiverMayBroadcast) {
  Grow(3);
  cluster_[1].on_broadcast = [this](const Member& /*origin*/, std::string_view payload) {
    Send(1, std::string(payload) + " back");
  };

  Send(0, "there");
  RunFor(1s);

  EXPECT_THAT(Received(2, 1), ElementsAre("there back"));
}

// Members join, stall and are cut off for seconds, and the cluster grows from direct sends to trees.
TEST(BroadcasterChaosTest, EachMemberGetsEveryMessageSinceItsJoin) {
  constexpr size_t kOrigins = 3;
  for (const uint64_t seed : {1, 2, 3, 6, 12, 17, 21, 84, 202}) {
    testing::SimMembers cluster(seed, {.reconnect_max = 4s});
    std::map<std::pair<size_t, MemberId>, int> next;
    std::map<size_t, int> joined_at;
    int round = 0;
    cluster.OnStart([&](testing::SimMember& member) {
      member.on_change = [&](MemberChange, const Member&) {
        joined_at.emplace(member.index, round);
      };
      member.on_broadcast = [&](const Member& origin, std::string_view payload) {
        const int number = std::stoi(std::string(payload));
        const auto [place, is_first] = next.try_emplace({member.index, origin.id}, number);
        EXPECT_EQ(place->second++, number) << "seed " << seed;
        EXPECT_TRUE(!is_first || number <= joined_at[member.index]) << "seed " << seed;
      };
    });
    ASSERT_TRUE(cluster.Grow(10));
    cluster.fabric().faults() = {.loss = 0.05, .duplication = 0.1, .jitter = 20ms};

    for (; round < 100; cluster.time().RunFor(100ms)) {
      for (size_t origin = 0; origin < kOrigins; ++origin) {
        ASSERT_THAT(cluster[origin].broadcaster->Broadcast(std::to_string(round)), IsOk());
      }
      ++round;
      testing::SimMember& member = cluster[cluster.random().Below(10)];
      const uint64_t fault = cluster.random().Below(12);
      if (fault == 0) cluster.fabric().Host(member.address).side ^= 1;
      if (fault == 1) member.executor->Freeze();
      if (fault < 4 && round < 50) cluster.KeepJoining(cluster.Start(), member.address);
    }
    cluster.fabric().Heal();
    for (const testing::SimMember* member : cluster.running()) member->executor->Thaw();
    cluster.time().RunFor(25s);

    for (const auto& [member, since] : joined_at) {
      for (size_t origin = 0; origin < kOrigins && since < round; ++origin) {
        if (origin == member) continue;
        EXPECT_EQ((next[{member, cluster[origin].id}]), round) << "seed " << seed;
      }
    }
  }
}

}  // namespace
}  // namespace quern::gossip
