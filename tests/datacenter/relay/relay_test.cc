#include <algorithm>
#include <iostream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../runtime/heap_bytes.h"
#include "../../runtime/test_size.h"
#include "registry/authorship.h"
#include "relay_world.h"

namespace quern::datacenter {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Cluster = RelayWorld::Cluster;
using Node = RelayWorld::Node;
using namespace std::chrono_literals;

constexpr Duration kLease = 20s;

DatacenterInfo InfoAt(Node& node, std::string_view id) {
  for (const DatacenterInfo& info : node.registry().All()) {
    if (info.id == id) return info;
  }
  return {};
}

// Returns "ok", "not found", or the reason why the datacenter cannot be used.
std::string Show(Node& node, std::string_view id) {
  const Status status = node.registry().Check(id);
  if (absl::IsNotFound(status)) return "not found";
  return status.ok() ? "ok" : std::string(ReasonName(ReasonOf(status)));
}

class RelaysTest : public ::testing::Test {
 protected:
  RelaysTest() { RunFor(10s); }

  void RunFor(Duration duration) { world_.time.RunFor(duration); }

  // Returns how long it takes until `node` says that of west.
  Duration TimeUntil(Node& node, const std::string& shown) {
    const Time began = world_.time.Now();
    world_.time.RunUntil([&] { return Show(node, "west") == shown; }, 60s);
    return world_.time.Now() - began;
  }

  // Returns true if west can be used at every moment of `duration`.
  bool StaysUsable(Node& node, Duration duration) {
    return !world_.time.RunUntil([&] { return Show(node, "west") != "ok"; }, duration);
  }

  void KillWest() {
    for (Node* node : west_.members) RelayWorld::Kill(*node);
  }

  void Evict(Cluster& cluster, int index) {
    cluster.members.erase(cluster.members.begin() + index);
    RelayWorld::Publish(cluster);
  }

  RelayWorld world_;
  Cluster east_ = world_.Start("east", 5);
  Cluster west_ = world_.Start("west", 5);
  Node& member_ = east_[4];  // neither a relay nor a gateway
};

TEST_F(RelaysTest, OnlyTwoNodesUseTheGlobalControlPlane) {
  RunFor(60s);

  for (size_t i = 0; i < 5; ++i) {
    EXPECT_EQ(east_[i].plane_bytes > 0, i < 2) << i;
    EXPECT_EQ(east_[i].started, absl::OkStatus()) << i;
    EXPECT_EQ(InfoAt(east_[i], "west"), InfoAt(east_[0], "west")) << i;
  }
  EXPECT_EQ(InfoAt(member_, "west").nodes, 5u);
}

TEST_F(RelaysTest, AMemberHearsOfEachChangeAtOnceAndOfNoRenewal) {
  int heard = -1;
  member_.registry().Observe([&] { ++heard; });
  west_[3].load = [] { return 100; };
  RunFor(60s);
  EXPECT_EQ(heard, 0);
  EXPECT_EQ(InfoAt(member_, "west").load, 20u);

  Evict(west_, 4);
  RunFor(100ms);
  EXPECT_EQ(InfoAt(member_, "west").nodes, 4u);
  west_[3].registry().SetDrained("west", true, "east", nullptr);
  EXPECT_LT(TimeUntil(member_, "dc_draining"), 500ms);

  RunFor(10s);
  EXPECT_EQ(heard, 2);
}

TEST_F(RelaysTest, ANodeStartsInADrainedDatacenter) {
  member_.registry().SetDrained("east", true, "", nullptr);
  RunFor(1s);

  east_.members.push_back(&world_.NewNode("east"));
  RelayWorld::Publish(east_);
  RunFor(100ms);

  EXPECT_EQ(east_[5].started, absl::OkStatus());
  EXPECT_TRUE(InfoAt(east_[5], "east").drained);
}

TEST_F(RelaysTest, ADeletedRecordDisappears) {
  KillWest();
  const auto plane = world_.store.Connect("operator", *world_.store_executor);
  plane->List(cluster::Table::kControl, "shop", 1s, [&](const auto& records) {
    for (const cluster::Record& record : *records) {
      if (!record.key.ends_with(".west")) continue;
      plane->Delete(cluster::Table::kControl, record.key, record.revision, 1s, [](auto) {});
    }
  });

  RunFor(10s);

  EXPECT_EQ(Show(member_, "west"), "not found");
  EXPECT_EQ(Show(member_, "east"), "ok");
}

enum class Fault {
  kNone,
  kOneDies,
  kOneHangs,
  kOneIsCutOff,
  kBothDie,
  kBothHang,
  kBothAreReplaced
};

class RelayFaultTest : public RelaysTest, public ::testing::WithParamInterface<Fault> {
 protected:
  void Strike() {
    const Fault fault = GetParam();
    if (fault == Fault::kOneIsCutOff) return world_.store.CutOff(east_[0].identity().node_id, true);
    const int count = fault == Fault::kNone ? 0 : fault < Fault::kBothDie ? 1 : 2;
    for (int i = 0; i < count; ++i) {
      Node& relay = east_[static_cast<size_t>(i)];
      const bool hangs = fault == Fault::kOneHangs || fault == Fault::kBothHang;
      hangs ? relay.executor->Freeze() : RelayWorld::Kill(relay);
    }
    for (int i = 0; i < 2 && fault == Fault::kBothAreReplaced; ++i) Evict(east_, 0);
  }
};

TEST_P(RelayFaultTest, ALiveDatacenterStaysUsable) {
  Strike();

  EXPECT_TRUE(StaysUsable(member_, 120s));
}

TEST_P(RelayFaultTest, ALostDatacenterIsKnownWithinItsLeaseAndTwoSeconds) {
  std::optional<Time> notified;
  member_.registry().Observe([&] {
    if (!notified && InfoAt(member_, "west").stale) notified = world_.time.Now();
  });
  const Time lost = world_.time.Now();
  KillWest();
  Strike();

  RunFor(kLease + 2s);

  ASSERT_TRUE(notified.has_value());
  EXPECT_GT(*notified - lost, kLease / 2);
}

TEST_P(RelayFaultTest, AStaleDatacenterIsNotRevived) {
  KillWest();
  RunFor(30s);

  Strike();

  EXPECT_FALSE(world_.time.RunUntil([&] { return !InfoAt(member_, "west").stale; }, 60s));
}

TEST_P(RelayFaultTest, ACutIsNoticed) {
  Strike();
  RunFor(10s);
  ASSERT_EQ(Show(member_, "west"), "ok");

  world_.cut = {{"east", "west"}};

  EXPECT_LE(TimeUntil(member_, "dc_unreachable"), 2s);
}

INSTANTIATE_TEST_SUITE_P(, RelayFaultTest,
                         ::testing::Values(Fault::kNone, Fault::kOneDies, Fault::kOneHangs,
                                           Fault::kOneIsCutOff, Fault::kBothDie, Fault::kBothHang,
                                           Fault::kBothAreReplaced));

TEST_F(RelaysTest, AMemberStopsWatchingWhenARelayIsBack) {
  east_[0].executor->Freeze();
  east_[1].executor->Freeze();
  RunFor(5s);
  EXPECT_TRUE(member_.watches());

  east_[1].executor->Thaw();
  RunFor(kLease);

  EXPECT_FALSE(member_.watches());
}

TEST_F(RelaysTest, ARelayThatHasJustStartedRevivesNoStaleDatacenter) {
  KillWest();
  RunFor(30s);

  east_.members = {&world_.NewNode("east"), &world_.NewNode("east"), &member_};
  RelayWorld::Publish(east_);

  EXPECT_FALSE(world_.time.RunUntil([&] { return !InfoAt(member_, "west").stale; }, 60s));
}

TEST_F(RelaysTest, TheSecondRelayRenewsWhileTheCoordinatorHangs) {
  const auto renewals = [&] {
    return east_[0].registry().parts().context.table.EntryOf("west")->counter;
  };
  west_[0].executor->Freeze();
  EXPECT_TRUE(StaysUsable(member_, 60s));

  west_[0].executor->Thaw();
  RunFor(10s);
  const uint64_t before = renewals();
  RunFor(60s);

  EXPECT_LE(renewals() - before, 30u);  // one writer again
}

TEST_F(RelaysTest, ASecondClusterWithTheSameNameDoesNotStart) {
  Cluster second = world_.Start("west", 3);

  RunFor(3s);

  for (Node* node : second.members) {
    ASSERT_TRUE(node->started.has_value());
    EXPECT_THAT(
        node->started->ToString(),
        HasSubstr("ALREADY_EXISTS: join west: another cluster at " + west_[0].address().address));
  }
  RunFor(60s);
  EXPECT_EQ(InfoAt(member_, "west").gateways.at(0), west_[0].address());
}

TEST_F(RelaysTest, AClusterThatRestartsOnAnEmptyStoreGetsItsNameBack) {
  for (int i = 0; i < 3; ++i) RelayWorld::Publish(west_);  // its views are ahead
  RunFor(1s);
  KillWest();
  RunFor(1s);

  world_.join_timeout = 1s;  // shorter than the silence that it has to see
  Cluster again = world_.Start("west", 3);
  RunFor(11s);

  for (Node* node : again.members) EXPECT_EQ(node->started, absl::OkStatus());
  EXPECT_EQ(Show(member_, "west"), "ok");
  EXPECT_EQ(InfoAt(member_, "west").gateways.at(0), again[0].address());
}

// ---- Round trips and reachability

class ReachTest : public RelaysTest, public ::testing::WithParamInterface<int> {
 protected:
  ReachTest() {
    world_.round_trip = GetParam() * 1ms;
    RunFor(10s);
  }
};

TEST_P(ReachTest, EveryNodeKnowsTheRoundTrip) {
  EXPECT_EQ(InfoAt(member_, "west").round_trip, world_.round_trip);
  EXPECT_EQ(InfoAt(member_, "east").round_trip, Duration::zero());
}

TEST_P(ReachTest, ASilentCutIsKnownWithinTwoSecondsAndItsEndWithinOne) {
  for (int phase = 0; phase < 20; ++phase) {
    RunFor(5s + phase * 37ms);
    world_.cut = {phase % 2 == 0 ? std::pair("east", "west") : std::pair("west", "east")};
    EXPECT_LE(TimeUntil(member_, "dc_unreachable"), 2s) << phase;

    RunFor(5s);
    world_.cut.clear();
    EXPECT_LE(TimeUntil(member_, "ok"), 1s) << phase;
  }
}

TEST_P(ReachTest, TheDeathOfAllGatewaysIsKnownWithinTwoSeconds) {
  west_[0].executor->Freeze();
  RelayWorld::Kill(west_[2]);
  EXPECT_TRUE(StaysUsable(member_, 60s));

  RelayWorld::Kill(west_[1]);
  EXPECT_LE(TimeUntil(member_, "dc_unreachable"), 2s);

  for (int i = 0; i < 3; ++i) Evict(west_, 0);
  EXPECT_LE(TimeUntil(member_, "ok"), 1s);
}

INSTANTIATE_TEST_SUITE_P(, ReachTest, ::testing::Values(1, 80, 300));

TEST_F(RelaysTest, PausesOfTheProbersAndShortOnesOfTheGatewaysRaiseNoAlarm) {
  world_.round_trip = 300ms;
  for (int round = 0; round < 20; ++round) {
    Cluster& paused = round % 2 == 0 ? east_ : west_;
    for (size_t i = 0; i < 3; ++i) paused[i].executor->Freeze();
    EXPECT_TRUE(StaysUsable(member_, round % 2 == 0 ? 3s : 900ms)) << round;
    for (size_t i = 0; i < 3; ++i) paused[i].executor->Thaw();
    EXPECT_TRUE(StaysUsable(member_, 2s + round * 31ms)) << round;
  }
}

TEST_F(RelaysTest, GatewaysThatStallAgainAndAgainRaiseTwoAlarmsOnly) {
  int alarms = 0;
  member_.registry().Observe([&] { alarms += InfoAt(member_, "west").unreachable ? 1 : 0; });

  for (int round = 0; round < 30; ++round) {
    for (Node* node : west_.members) node->executor->Freeze();
    RunFor(2500ms);
    for (Node* node : west_.members) node->executor->Thaw();
    RunFor(5s);
  }
  EXPECT_EQ(alarms, 2);

  RunFor(60s);
  KillWest();
  EXPECT_LE(TimeUntil(member_, "dc_unreachable"), 2s);
}

TEST_F(RelaysTest, AClientWatchesOnlyTheDatacentersThatItCalls) {
  Node& client = world_.NewNode("");
  client.Connect();
  RunFor(10s);
  EXPECT_EQ(InfoAt(client, "west").round_trip, 80ms);
  const uint64_t before = client.peer_bytes;
  RunFor(120s);
  EXPECT_LT((client.peer_bytes - before) / 120, 10u);

  world_.cut = {{"", "west"}};
  EXPECT_LE(TimeUntil(client, "dc_unreachable"), 2s);

  RunFor(120s);
  world_.cut.clear();
  RunFor(3s);
  EXPECT_EQ(Show(client, "west"), "ok");
}

TEST(AuthorshipTest, TheHeaviestActiveMembersAreTheGateways) {
  const auto gateways = [](const std::vector<uint32_t>& weights) {
    cluster::ViewInfo view;
    for (const uint32_t weight : weights) {
      cluster::MemberInfo& member = view.members.emplace_back();
      member.node_id = std::to_string(view.members.size() - 1);
      member.active = weight != 99;
      member.gateway_weight = weight;
    }
    return AuthorshipOf({}, view).gateway_node_ids;
  };

  EXPECT_THAT(gateways({1, 1, 5, 99, 2}), ElementsAre("2", "4", "0"));
  EXPECT_THAT(gateways({0, 1, 0}), ElementsAre("1"));
  EXPECT_THAT(gateways({0, 0, 99}), ElementsAre("0", "1"));
}

// The digest is that of ffa97f91, over all views of four members that differ in what counts.
TEST(AuthorshipTest, EveryVersionChoosesTheSameGatewaysAndBridge) {
  uint64_t digest = 0;
  for (uint32_t number = 0; number < 12 * 12 * 12 * 12; ++number) {
    cluster::ViewInfo view;
    uint32_t digits = number;
    for (const char* name : {"a", "b", "c", "d"}) {
      cluster::MemberInfo& member = view.members.emplace_back();
      member.node_id = name;
      member.active = digits % 2 == 1;
      member.knows_homes = digits / 2 % 2 == 1;
      member.gateway_weight = digits / 4 % 3;
      digits /= 12;
    }
    const cluster::MemberInfo* const bridge = BridgeIn(view);
    std::string chosen = bridge == nullptr ? " -" : " " + bridge->node_id;
    const Authorship author = AuthorshipOf({}, view);
    for (const std::string& gateway : author.gateway_node_ids) chosen += gateway;
    for (const char c : chosen) digest = (digest * 131 + c) % 1'000'000'007;
  }

  EXPECT_EQ(digest, 545'274'234u);
}

// ---- Scale

// Measures the first of 50 datacenters, which has 100 nodes. The load of every datacenter changes all
// the time, and every 10 s a node joins somewhere.
void MeasureFiftyDatacenters(int nodes_of_others) {
  constexpr int kSeconds = 40;
  constexpr int kNodes = Rounds(100, 10);
  constexpr int kLast = Rounds(49, 9);
  RelayWorld world;
  world.with_homes = true;
  const std::unique_ptr<Random> random = SeededRandom(7);
  std::vector<Cluster> clusters;
  for (int i = 0; i <= kLast; ++i) {
    clusters.push_back(
        world.Start("datacenter-" + std::to_string(10 + i), i == 0 ? kNodes : nodes_of_others));
    for (Node* node : clusters.back().members) {
      node->load = [&] { return world.time.Now().time_since_epoch() / 2s % 5 * 25; };
    }
    world.time.RunFor(random->Next() % 80 * 1ms);
  }
  world.time.RunFor(10s);
  Cluster& measured = clusters[0];
  for (Node* node : measured.members) node->peer_bytes = node->plane_bytes = 0;

  for (size_t i = 1; i <= kSeconds / 10; ++i) {
    clusters[i].members.push_back(&world.NewNode(clusters[i].name));
    RelayWorld::Publish(clusters[i]);
    world.time.RunFor(10s);
  }

  const auto rate = [&](size_t i) {
    return (measured[i].peer_bytes + measured[i].plane_bytes) / kSeconds;
  };
  uint64_t member_max = 0;
  for (size_t i = 3; i < kNodes; ++i) {
    member_max = std::max(member_max, rate(i));
    EXPECT_TRUE(measured[i].serves_its_home());
    for (const Cluster& other : clusters) EXPECT_EQ(Show(measured[i], other.name), "ok");
  }
  std::cout << "bytes/s, both directions: member " << member_max << ", third gateway " << rate(2)
            << ", relays " << rate(0) << " and " << rate(1) << ", of which with the control plane "
            << measured[0].plane_bytes / kSeconds << "\n";
  EXPECT_LE(member_max, 1024u);

  RelayWorld::Kill(clusters[kLast][0]);
  RelayWorld::Kill(clusters[kLast][1]);
  world.time.RunFor(kLease + 2s);
  for (size_t i = 0; i < kLast; ++i) {
    for (Node* node : clusters[i].members) EXPECT_EQ(Show(*node, clusters[kLast].name), "dc_stale");
  }
}

// The traffic of a member does not depend on the size of other datacenters.
TEST(RelayScaleTest, AMemberAmongFiftyDatacentersStaysBelowOneKibPerSecond) {
  MeasureFiftyDatacenters(3);
}

// Disabled because it takes more than seven minutes. Run it with --gtest_also_run_disabled_tests.
TEST(RelayScaleTest, DISABLED_SoDoesOneAmongFiveThousandNodes) { MeasureFiftyDatacenters(100); }

TEST(RelayScaleTest, TheTablesOfFiftyDatacentersStayBelowTwoMib) {
  RelayWorld world;
  world.with_homes = true;
  std::vector<Cluster> clusters;
  for (int i = 0; i < 50; ++i) clusters.push_back(world.Start("dc-" + std::to_string(i), 3));
  world.time.RunFor(10s);
  const size_t before = HeapBytes();
  if (before == 0) GTEST_SKIP() << "the allocator does not report its use";

  for (int i = 3; i < 100; ++i) clusters[0].members.push_back(&world.NewNode("dc-0"));
  RelayWorld::Publish(clusters[0]);
  world.time.RunFor(4s);

  const size_t per_node = (HeapBytes() - before) / 97;
  std::cout << "bytes per node, with its homes and its view: " << per_node << "\n";
  EXPECT_EQ(clusters[0][99].registry().All().size(), 50u);
  EXPECT_LE(per_node, 2u << 20);
}

}  // namespace
}  // namespace quern::datacenter
