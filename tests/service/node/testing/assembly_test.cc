// A program's own kinds and set-up in a TestCluster, with all that ClusterNode connects.

#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../../compat/ffa97f91/shop/kinds.h"
#include "quern/gossip/gossip.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"

namespace quern::testing::assembly_test {

using namespace std::chrono_literals;

constexpr DeliveryMode kDurable = DeliveryMode::kDurable;

// Needs a second for each job.
struct Packer : Actor<Protocol<void(int)>> {
  explicit Packer(std::vector<int>* into) : packed(into) {}
  void On(const int& job, Context& context) const {
    if (context.Sleep(1s).ok()) packed->push_back(job);
  }

  std::vector<int>* packed;
};

class AssemblyTest : public ::testing::Test {
 protected:
  // As in production. None of the files and servers exists.
  void Configure(ClusterNodeOptions& options) const {
    options.cluster = "shop";
    options.control_plane = "nats://127.0.0.1:1";
    options.listen = "127.0.0.1:7000";
    options.key_file = "missing.keys";
    options.kinds = shop::Kinds(events_.sender());
    options.gossip.on_start = [](gossip::Gossip& gossip) {
      gossip.On<int>([](const int& number) { return number + 1; });
    };
    options.log = LogLevel::kOff;
  }

  TestCluster& Start(TestClusterOptions options = {}) {
    options.configure = [this](int, ClusterNodeOptions& node) { Configure(node); };
    return cluster_.emplace(options);
  }

  System& at(int node) { return cluster_->system(node); }

  std::string LastEvent() const {
    std::string last;
    while (const auto event = events_.TryReceive()) last = *event;
    return last;
  }

  void ExpectTopicToReach(int from, int to) {
    const std::string topic = "prices." + std::to_string(++topics_);
    const auto prices = at(to).topics().Subscribe<int>(topic).value();
    ASSERT_THAT(at(from).topics().WaitForSubscribers<int>(topic, 1, 1min), IsOk());
    ASSERT_THAT(at(from).topics().Publish(topic, 7).status(), IsOk());
    EXPECT_EQ(prices.Receive(1min).value().value, 7);
  }

  Channel<std::string> events_{100};
  std::vector<int> packed_;
  int topics_ = 0;
  std::optional<TestCluster> cluster_;
};

TEST_F(AssemblyTest, TheKindsOfAClusterRunInAStepSystem) {
  StepSystem system;
  for (const HostedKind& host : shop::Kinds(events_.sender())) ASSERT_THAT(host(system), IsOk());

  ASSERT_THAT(
      SetSchedule(system.Grain<shop::LedgerApi>("main"), "rent", When::Every(1h), {.data = "9"}),
      IsOk());
  system.RunFor(61min);

  EXPECT_EQ(LastEvent(), "ledger/main: rent=9");
}

TEST_F(AssemblyTest, AScheduleOutlivesAllProcesses) {
  TestCluster& cluster = Start();
  ASSERT_THAT(
      SetSchedule(at(0).Grain<shop::LedgerApi>("main"), "rent", When::Every(1min), {.data = "9"}),
      IsOk());

  for (int node = 0; node < 3; ++node) cluster.Restart(node);
  cluster.RunFor(90s);

  EXPECT_EQ(LastEvent(), "ledger/main: rent=9");
}

TEST_F(AssemblyTest, AnOutboxOutlivesAllProcesses) {
  TestCluster& cluster = Start();
  ASSERT_THAT(at(0).Grain<shop::OrderApi>("first").Ask(shop::Add{"tea", 3}), IsOkAndHolds(3));
  ASSERT_EQ(LastEvent(), "");

  for (int node = 0; node < 3; ++node) cluster.Restart(node);
  cluster.RunFor(2min);

  EXPECT_EQ(LastEvent(), "ledger/outbox: tea=3");
}

TEST_F(AssemblyTest, ANodeThatJoinsActivatesNoGrainOnItsOwn) {
  TestCluster& cluster = Start();
  const int node = cluster.Add();
  cluster.Isolate(node);

  at(node).Grain<shop::CartApi>("ann").Tell(shop::Add{"tea", 3});

  EXPECT_FALSE(cluster.RunUntil([&] { return at(node).CountGrains() > 0; }, 1s));
}

TEST_F(AssemblyTest, AChannelAndATopicReachEachProcessOfANode) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    TestCluster& cluster = Start({.seed = seed});
    const auto sender = at(0).Send<int>("orders").value();
    for (int life = 0; life < 3; ++life) {
      const auto orders = at(1).Receive<int>("orders").value();

      EXPECT_EQ(sender.Send(life, 1min).Wait().node(), "node-1");
      EXPECT_THAT(orders.Receive(1s), IsOkAndHolds(life));
      ExpectTopicToReach(2, 1);

      EXPECT_THAT(life == 1 ? cluster.Stop(1) : Status(), IsOk());
      cluster.Restart(1);
      ASSERT_THAT(cluster.Settle(), IsOk());
    }
  }
}

TEST_F(AssemblyTest, OpenEndsContinueAfterAnEviction) {
  TestCluster& cluster = Start();
  const auto sender = at(0).Send<int>("orders").value();
  const auto orders = at(1).Receive<int>("orders").value();
  const gossip::MemberId before = cluster.gossip(1)->self().id;

  cluster.Isolate(1);
  EXPECT_FALSE(sender.Send(1, 5s).Wait().accepted());
  ASSERT_THAT(cluster.Settle(), IsOk());
  cluster.Heal();
  ASSERT_THAT(cluster.Settle(), IsOk());

  EXPECT_NE(cluster.gossip(1)->self().id, before);
  EXPECT_TRUE(sender.Send(2, 1min).Wait().accepted());
  EXPECT_THAT(orders.Receive(1s), IsOkAndHolds(2));
  ExpectTopicToReach(1, 0);
}

TEST_F(AssemblyTest, ATopicReachesAnotherDatacenterAlsoAfterItsRestart) {
  TestCluster& cluster = Start({.nodes = 2, .datacenters = {"west", "east"}});
  ExpectTopicToReach(1, 3);

  cluster.RestartDatacenter("east");
  ASSERT_THAT(cluster.Settle(), IsOk());

  ExpectTopicToReach(0, 2);
  ExpectTopicToReach(3, 1);
}

TEST_F(AssemblyTest, ADurableJobGoesToAnotherNodeOnlyAfterAFaultOfItsTaker) {
  for (const auto fault : {&TestCluster::Crash, &TestCluster::Pause, &TestCluster::Isolate}) {
    TestCluster& cluster = Start();
    const ReceiveOptions options{.delivery = kDurable, .visibility = 3s, .extend_up_to = 1h};
    const auto sender = at(0).Send<int>("jobs", {.delivery = kDurable}).value();
    ASSERT_TRUE(sender.Send(7).Wait().accepted());
    const auto first = at(1).Receive<int>("jobs", options).value();
    ASSERT_THAT(first.Receive(1s), IsOkAndHolds(7));
    const auto second = at(2).Receive<int>("jobs", options).value();
    EXPECT_FALSE(second.Receive(10s).ok());

    (cluster.*fault)(1);

    EXPECT_THAT(second.Receive(10s), IsOkAndHolds(7));
  }
}

TEST_F(AssemblyTest, ADurableTopicOutlivesItsPublisher) {
  TestCluster& cluster = Start({.nodes = 1});
  ASSERT_THAT(at(0).topics().Publish("audit", 7, {.durable = true}).status(), IsOk());

  cluster.Restart(0);

  const auto audit = at(0).topics().Subscribe<int>("audit", {.replay = Replay::FromStart()});
  EXPECT_EQ(audit.value().Receive(1s).value().value, 7);
}

TEST_F(AssemblyTest, AStopFinishesTheRunningJobAndRunsHooksWhileTheNodeIsAMember) {
  TestCluster& cluster = Start();
  const auto packer = at(1).Spawn<Packer>("packer", &packed_).value();
  const Feed feed = at(1).Receive<int>("jobs", {.delivery = kDurable})->ReceiveInto(packer).value();
  ASSERT_TRUE(at(0).Send<int>("jobs", {.delivery = kDurable})->Send(7).Wait().accepted());
  cluster.RunFor(100ms);
  const auto add = [this] {
    return at(1).Grain<shop::CartApi>("ann").Ask(shop::Add{"tea", 3}).status();
  };
  ASSERT_THAT(at(1).shutdown().On(ShutdownPhase::kBeforeStop, "add", add), IsOk());

  EXPECT_THAT(cluster.Stop(1), IsOk());

  EXPECT_EQ(packed_, std::vector{7});
  EXPECT_THAT(at(0).Grain<shop::CartApi>("ann").Ask(shop::Add{"tea", 1}), IsOkAndHolds(4));
}

TEST_F(AssemblyTest, ANodeLeavesEvenIfAHookFails) {
  TestCluster& cluster = Start();
  const auto fail = [] { return absl::UnknownError("broken"); };
  const HookPolicy policy{.on_failure = HookFailure::kFail};
  ASSERT_THAT(at(1).shutdown().On(ShutdownPhase::kBeforeStop, "fail", fail, policy), IsOk());

  EXPECT_THAT(cluster.Stop(1), IsOk());

  EXPECT_FALSE(cluster.IsRunning(1));
  EXPECT_EQ(cluster.gossip(1), nullptr);
  EXPECT_THAT(cluster.Settle(1s), IsOk());
}

TEST_F(AssemblyTest, HandlersOfGossipAnswerAndMayAskGrains) {
  TestCluster& cluster = Start();
  cluster.ShiftWallClock(1, 24h);
  ASSERT_THAT(cluster.gossip(0)->WaitForMembers(3, 10s), IsOk());
  cluster.gossip(2)->On<int>([this](const int& cents) {
    return at(2).Grain<shop::CartApi>("ann").Ask(shop::Add{"tea", cents});
  });

  EXPECT_THAT(cluster.gossip(0)->Request<int>(cluster.gossip(1)->self().id, 1), IsOkAndHolds(2));
  EXPECT_THAT(cluster.gossip(0)->Request<int64_t>(cluster.gossip(2)->self().id, 5),
              IsOkAndHolds(5));
}

TEST_F(AssemblyTest, TheSameSeedGivesTheSameDeliveries) {
  const auto run = [this](uint64_t seed) {
    TestCluster& cluster = Start({.seed = seed});
    const auto sender = at(0).Send<int>("orders").value();
    const auto one = at(1).Receive<int>("orders").value();
    const auto other = at(2).Receive<int>("orders").value();
    std::string story;
    for (int order = 0; order < 20; ++order) {
      if (order == 10) cluster.Restart(1);
      story += sender.Send(order, 10s).Wait().node();
      story += "@" + std::to_string(cluster.clock().Now().time_since_epoch().count()) + " ";
    }
    return story;
  };

  const std::string first = run(3);

  EXPECT_EQ(run(3), first);
  EXPECT_NE(run(4), first);
}

}  // namespace quern::testing::assembly_test
