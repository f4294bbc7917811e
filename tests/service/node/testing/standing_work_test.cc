// Work that has to continue without a call: subscriptions, singletons and eager grains.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <stdexcept>
#include <string>
#include <vector>

#include "quern/named_actors.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"

namespace quern::standing_work_test {

using namespace std::chrono_literals;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;
using testing::TestCluster;

struct Open {};
struct Follow {};
struct Price {
  int number = 0;
};

struct Scene {
  bool throws = false;
  bool subscribes_at_activation = false;
  SubscriptionOptions options;
  int activations = 0;
  std::map<std::string, std::vector<int>> prices;  // by key
  uint64_t interruptions = 0;
};

struct CartApi : Protocol<void(Open), void(Follow), void(TopicMessage<Price>)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : Grain<CartApi> {
  Cart(System* its_system, Scene* its_scene) : system(*its_system), scene(*its_scene) {}
  Status OnActivate() override {
    ++scene.activations;
    if (scene.throws) throw std::runtime_error("the price list is unavailable");
    return scene.subscribes_at_activation ? On(Follow{}) : absl::OkStatus();
  }
  void On(const Open&) { scene.prices[key()]; }
  Status On(const Follow&) {
    return system.topics().Subscribe<Price>("prices", Self(), scene.options);
  }
  Status On(const TopicMessage<Price>& price) {
    if (price.value.number < 0) return absl::InvalidArgumentError("the price is negative");
    scene.prices[key()].push_back(price.value.number);
    scene.interruptions = price.interruptions;
    return absl::OkStatus();
  }
  System& system;
  Scene& scene;
};

struct PollerApi : Protocol<void(Open)> {
  static constexpr std::string_view kKind = "poller";
  using Arguments = std::string;
};
struct Poller : Actor<PollerApi> {
  explicit Poller(const std::string& /*inbox*/) {}
  void On(const Open&) {}
};

class StandingWorkTest : public ::testing::Test {
 protected:
  void Start(testing::TestClusterOptions options = {}) {
    options.kinds = {[this](System& system) { return system.Host<Cart>(carts_, &system, &scene_); },
                     NamedKindOf<Poller>()};
    cluster_.emplace(options);
  }
  void MakeEager() {
    carts_ = {.idle_timeout = kNeverIdle, .placement = {.relocation = Relocation::kEager}};
  }

  Ref<CartApi> cart(int node = 0, const std::string& key = "a") {
    return cluster_->system(node).Grain<CartApi>(key);
  }
  int Host() { return cluster_->NodeOf({"cart", "a"}).value(); }
  int Other() { return (Host() + 1) % 3; }
  bool Returns(const GrainId& id = {"cart", "a"}) {
    cluster_->RunFor(60s);
    return cluster_->NodeOf(id).has_value();
  }
  void Publish(int node, int number, Duration pause = 5s) {
    cluster_->RunFor(pause);
    const auto sent =
        cluster_->system(node).topics().Publish("prices", Price{number}, {.durable = true});
    EXPECT_EQ(sent.status(), Status());
    cluster_->RunFor(6s);
  }
  const std::vector<int>& prices() { return scene_.prices["a"]; }

  Scene scene_;
  GrainOptions carts_;
  std::optional<TestCluster> cluster_;
};

// ---- Eager grains

TEST_F(StandingWorkTest, AnEagerGrainThatThrowsAfterAMoveReturnsWithBackoff) {
  MakeEager();
  Start();
  ASSERT_EQ(cart().Ask(Open{}), Status());
  scene_.throws = true;

  ASSERT_EQ(cluster_->Drain(Host()), Status());
  cluster_->RunFor(60s);
  scene_.throws = false;

  EXPECT_LT(scene_.activations, 20);
  EXPECT_TRUE(Returns());
}

TEST_F(StandingWorkTest, AnEagerGrainThatThrowsAfterACrashReturns) {
  MakeEager();
  Start();
  ASSERT_EQ(cart().Ask(Open{}), Status());
  cluster_->RunFor(2s);
  scene_.throws = true;

  cluster_->Crash(Host());
  cluster_->RunFor(30s);
  scene_.throws = false;

  EXPECT_TRUE(Returns());
}

TEST_F(StandingWorkTest, AnEagerGrainThatWasNeverActiveIsNotTriedAgain) {
  MakeEager();
  Start();
  scene_.throws = true;

  ASSERT_FALSE(cart().Ask(Open{}).ok());
  scene_.throws = false;
  for (const int node : {0, 1, 2}) cluster_->Restart(node);

  EXPECT_FALSE(Returns());
}

// ---- Crashes

TEST_F(StandingWorkTest, AnEagerGrainThatHasJustAnsweredSurvivesACrash) {
  MakeEager();
  carts_.placement.strategy = PlacementStrategy::kLocal;
  Start();

  for (const int node : {0, 1}) {
    const GrainId id("cart", std::to_string(node));
    ASSERT_EQ(cart(node, id.key).Ask(Open{}), Status());
    cluster_->Crash(node);

    EXPECT_TRUE(Returns(id));
  }
}

// ---- Restores

TEST_F(StandingWorkTest, WhatWasRunningReturnsWithoutItsList) {
  MakeEager();
  Start({.nodes = 1, .datacenters = {"west"}});
  System& system = cluster_->system(0);
  ASSERT_EQ(SpawnSingleton<PollerApi>(system, "runs").status(), Status());
  ASSERT_EQ(SpawnSingleton<PollerApi>(system, "stopped")->StopAndWait(5s), Status());
  for (const char* key : {"a", "ended"}) ASSERT_EQ(cart(0, key).Ask(Open{}), Status());
  ASSERT_EQ(system.Deactivate(cart(0, "ended")), Status());
  cluster_->RunFor(5s);

  cluster_->CrashDatacenter("west");
  cluster::ControlPlane& plane = cluster_->global_plane();
  size_t lists = 0;
  plane.List(cluster::Table::kControl, "test.eager", 1s, [&](const auto& records) {
    for (const cluster::Record& list : records.value()) {
      plane.Delete(cluster::Table::kControl, list.key, list.revision, 1s,
                   [&lists](const auto&) { ++lists; });
    }
  });
  cluster_->RunFor(2s);
  ASSERT_GT(lists, 0);
  cluster_->RestartDatacenter("west");

  EXPECT_TRUE(cluster_->RunUntil(
      [&] { return cluster_->NodeOf({"quern.named.poller", "runs"}).has_value(); }));
  cluster_->RunFor(5s);
  EXPECT_FALSE(cluster_->NodeOf({"quern.named.poller", "stopped"}).has_value());
  EXPECT_TRUE(Returns());
  EXPECT_FALSE(Returns({"cart", "ended"}));
}

// ---- Subscriptions of grains

TEST_F(StandingWorkTest, GrainsThatSubscribeThemselvesGetEachMessageOnceAcrossMoves) {
  scene_.subscribes_at_activation = true;
  Start({.nodes = 1});
  const auto open_all = [this] {
    for (int key = 0; key < 20; ++key)
      ASSERT_EQ(cart(0, std::to_string(key)).Ask(Open{}), Status());
  };
  open_all();
  Publish(0, 1, 0s);

  cluster_->Add();
  cluster_->RunFor(20s);
  open_all();
  Publish(1, 2);
  EXPECT_EQ(scene_.interruptions, 0);
  ASSERT_EQ(cluster_->Stop(0), Status());
  Publish(1, 3);

  EXPECT_THAT(scene_.prices, Each(Pair(::testing::_, ElementsAre(1, 2, 3))));
  EXPECT_EQ(scene_.interruptions, 0);
  EXPECT_EQ(cluster_->Stop(1), Status());
}

TEST_F(StandingWorkTest, AMessageWakesAnIdleSubscriberAfterAllNodesHaveCrashed) {
  carts_.idle_timeout = 1s;
  Start();
  ASSERT_EQ(cart().Ask(Follow{}), Status());

  for (const int node : {0, 1, 2}) cluster_->Restart(node);
  ASSERT_FALSE(Returns());
  Publish(0, 1);

  EXPECT_THAT(prices(), ElementsAre(1));
}

TEST_F(StandingWorkTest, ADurableSubscriptionOfAGrainContinuesAtItsPosition) {
  for (const SubscriptionOptions& options : {SubscriptionOptions{.name = "audit"},
                                             {.replay = Replay::FromStart()},
                                             {.replay = Replay::FromNow()}}) {
    scene_.options = options;
    scene_.prices.clear();
    Start();
    ASSERT_EQ(cart().Ask(Follow{}), Status());
    const int other = Other();
    Publish(other, 1);

    cluster_->Crash(Host());
    Publish(other, 2, 0s);
    Publish(other, 3, 30s);

    EXPECT_THAT(prices(), ElementsAre(1, 2, 3));
  }
}

TEST_F(StandingWorkTest, ASubscriptionParksAlthoughItsNodeKeepsRestarting) {
  for (const SubscriptionOptions& options :
       {SubscriptionOptions{.name = "audit"}, {.replay = Replay::FromNow()}}) {
    scene_.options = options;
    scene_.options.park_after = 6min;
    scene_.prices.clear();
    Start({.nodes = 1});
    ASSERT_EQ(cart().Ask(Follow{}), Status());
    for (const int number : {-1, 1, -2, 2}) Publish(0, number);

    for (int round = 0; round < 3; ++round) {
      EXPECT_THAT(prices(), IsEmpty());
      cluster_->Restart(0);
      cluster_->RunFor(2min);
    }

    EXPECT_THAT(prices(), ElementsAre(1));
  }
}

TEST_F(StandingWorkTest, ANodeContinuesMoreDurableSubscriptionsThanItAccepts) {
  carts_.placement.strategy = PlacementStrategy::kLocal;
  scene_.options.replay = Replay::FromNow();
  Start({.nodes = 2});
  for (int key = 0; key < 260; ++key)
    ASSERT_EQ(cart(key % 2, std::to_string(key)).Ask(Follow{}), Status());

  ASSERT_EQ(cluster_->Stop(0), Status());
  Publish(1, 1, 30s);

  EXPECT_EQ(scene_.prices.size(), 260);
  EXPECT_THAT(scene_.prices, Each(Pair(::testing::_, ElementsAre(1))));
  EXPECT_TRUE(absl::IsResourceExhausted(cart(1).Ask(Follow{})));
}

TEST_F(StandingWorkTest, AnyHostEndsTheSubscriptionOfAGrainForGood) {
  Start();
  ASSERT_EQ(cart().Ask(Follow{}), Status());
  const int other = Other();
  SystemTopics& topics = cluster_->system(other).topics();

  EXPECT_EQ(topics.Unsubscribe<Price>("prices", cart(other)), Status());
  EXPECT_TRUE(absl::IsNotFound(topics.Unsubscribe<Price>("prices", cart(other))));
  Publish(other, 1);
  cluster_->Crash(Host());
  Publish(other, 2, 30s);

  EXPECT_THAT(prices(), IsEmpty());
}

TEST_F(StandingWorkTest, ANewProcessReplacesTheOptionsUnlessTheyAreRefused) {
  Start({.nodes = 1});
  ASSERT_EQ(cart().Ask(Follow{}), Status());
  cluster_->Restart(0);
  ASSERT_EQ(cluster_->Settle(), Status());

  scene_.options.buffer = 0;
  EXPECT_TRUE(absl::IsInvalidArgument(cart().Ask(Follow{})));
  Publish(0, 1, 10s);
  for (const size_t buffer : {7U, 8U}) {
    scene_.options.buffer = buffer;
    EXPECT_EQ(cart().Ask(Follow{}), Status());
  }
  Publish(0, 2);

  EXPECT_THAT(prices(), ElementsAre(1, 2));
  EXPECT_EQ(cluster_->system(0).topics().Stats().subscriptions.at(0).capacity, 7);
}

TEST_F(StandingWorkTest, TheSubscriptionOfAGlobalGrainFailsOverWithItsHome) {
  carts_.placement.scope = GrainScope::kGlobal;
  const auto rule = [](const GrainId& id) { return id.kind == "cart" ? "west" : "east"; };
  Start({.nodes = 1,
         .configure = [rule](int, ClusterNodeOptions& node) { node.home = rule; },
         .datacenters = {"west", "east"}});
  ASSERT_EQ(cart().Ask(Follow{}), Status());
  Publish(1, 1);
  EXPECT_EQ(cluster_->system(0).topics().Stats().subscriptions.size(), 1);

  cluster_->CrashDatacenter("west");
  Publish(1, 2, 90s);

  EXPECT_THAT(prices(), ElementsAre(1, 2));
}

TEST_F(StandingWorkTest, ADurableSubscriptionInADatacenterMustDeclareItselfLocal) {
  carts_.placement.scope = GrainScope::kDatacenter;
  Start({.nodes = 1, .datacenters = {"west", "east"}});
  SystemTopics& topics = cluster_->system(0).topics();
  scene_.options.name = "audit";

  EXPECT_TRUE(absl::IsFailedPrecondition(cart().Ask(Follow{})));
  EXPECT_TRUE(absl::IsFailedPrecondition(
      topics.Subscribe<Price>("prices", {.replay = Replay::FromNow()}).status()));

  scene_.options.local = true;
  ASSERT_EQ(cart().Ask(Follow{}), Status());
  Publish(0, 1);
  EXPECT_THAT(prices(), ElementsAre(1));
}

// ---- Names of durable subscriptions

class StandbyTest : public StandingWorkTest {
 protected:
  void SetUp() override {
    Start();
    for (const int node : {0, 1}) {
      subscribers_.push_back(
          cluster_->system(node).topics().Subscribe<Price>("prices", {.name = "audit"}).value());
      cluster_->RunFor(1s);
    }
    Publish(2, 1);
    EXPECT_THAT(Read(0), ElementsAre(1));
    EXPECT_THAT(Read(1), IsEmpty());
    Publish(2, 2);
  }

  std::vector<int> Read(size_t node) {
    std::vector<int> numbers;
    while (subscribers_[node].size() > 0) {
      numbers.push_back(subscribers_[node].Receive(1s).value().value.number);
      subscribers_[node].Ack();
    }
    return numbers;
  }

  std::vector<Subscriber<Price>> subscribers_;
};

TEST_F(StandbyTest, TheSecondSubscriberContinuesAfterACrashOfTheFirst) {
  cluster_->Crash(0);
  Publish(2, 3, 30s);

  EXPECT_THAT(Read(1), ElementsAre(2, 3));
}

TEST_F(StandbyTest, ANameIsDroppedOnlyWhenNoNodeReadsIt) {
  SystemTopics& topics = cluster_->system(2).topics();
  EXPECT_TRUE(absl::IsFailedPrecondition(topics.DropSubscription("audit")));

  subscribers_.clear();
  cluster_->RunFor(10s);

  EXPECT_EQ(topics.DropSubscription("audit"), Status());
}

TEST_F(StandingWorkTest, AStandbyEndsIfTheReaderBeforeItHasReadFewerTopics) {
  Start();
  const auto open = [&](int node, const char* pattern) {
    auto opened = cluster_->system(node).topics().Subscribe<Price>(pattern, {.name = "audit"});
    cluster_->RunFor(1s);
    return std::move(opened).value();
  };
  const auto first = open(0, ">");
  const auto narrow = open(1, "prices");
  const auto wide = open(2, ">");

  for (const auto* reader : {&first, &narrow}) {
    reader->Close();
    cluster_->RunFor(10s);
  }

  ASSERT_TRUE(wide.close_reason().has_value());
  EXPECT_TRUE(absl::IsFailedPrecondition(wide.close_reason()->status));
}

TEST_F(StandbyTest, NeitherSubscriberHoldsUpAStop) {
  const auto third = cluster_->system(2).topics().Subscribe<Price>("prices", {.name = "audit"});
  const Time began = cluster_->clock().Now();

  EXPECT_EQ(cluster_->Stop(2), Status());
  EXPECT_EQ(cluster_->Stop(0), Status());
  EXPECT_LT(cluster_->clock().Now() - began, 4s);
  Publish(1, 3);

  EXPECT_THAT(Read(1), ElementsAre(2, 3));
}

TEST_F(StandbyTest, ASubscriberThatLosesItsLeaseBecomesTheStandby) {
  cluster_->Isolate(0);
  cluster_->RunFor(60s);
  cluster_->Heal();
  Publish(2, 3, 30s);
  EXPECT_THAT(Read(0), IsEmpty());
  EXPECT_THAT(Read(1), ElementsAre(2, 3));

  subscribers_.pop_back();
  Publish(2, 4);

  EXPECT_THAT(Read(0), ElementsAre(4));
}

}  // namespace quern::standing_work_test
