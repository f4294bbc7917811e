// Plain topics lose, repeat and reorder nothing when subscriptions and bridges move.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/memory_state_store.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"

namespace quern::moving_topics_test {

using namespace std::chrono_literals;

struct Follow {};
struct Price {
  int publisher = 0;
  int number = 0;
  std::string padding{};
};

struct Scene {
  SubscriptionOptions options;
  Duration work{};
  std::map<int, std::vector<int>> numbers;  // by publisher
  TopicHeader last;
};

struct CartApi : Protocol<void(Follow), void(TopicMessage<Price>)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : Grain<CartApi> {
  explicit Cart(Scene* its_scene) : scene(*its_scene) {}
  Status On(const Follow&, Context& context) {
    return context.system().topics().Subscribe<Price>("prices", Self(), scene.options);
  }
  Status On(const TopicMessage<Price>& price, Context& context) {
    scene.numbers[price.value.publisher].push_back(price.value.number);
    scene.last = price;
    return scene.work == Duration::zero() ? absl::OkStatus() : context.Sleep(scene.work);
  }
  Scene& scene;
};

struct BareCartApi : Protocol<void(Follow), void(Price)> {
  static constexpr std::string_view kKind = "bare-cart";
};
struct BareCart : Grain<BareCartApi> {
  explicit BareCart(Scene* its_scene) : scene(*its_scene) {}
  Status On(const Follow&, Context& context) {
    return context.system().topics().Subscribe<Price>("prices", Self());
  }
  Status On(const Price& price, Context& context) {
    scene.numbers[price.publisher].push_back(price.number);
    return context.Sleep(scene.work);
  }
  Scene& scene;
};

// Publishes at each tick. It ends with its node.
struct Tick {};
struct TickerApi : Protocol<void(Tick)> {};
struct Ticker : Actor<TickerApi> {
  Ticker(std::function<void()> its_tick, Duration its_period)
      : tick(std::move(its_tick)), period(its_period) {}
  void OnStart() { After(period, Tick{}); }
  void On(const Tick&) {
    tick();
    After(period, Tick{});
  }
  std::function<void()> tick;
  Duration period;
};

// Once it is `armed`, it fails all saves of the next activation of a subscription that saves.
struct FailingStore : MemoryStateStore {
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    if (claim.id.kind == "quern.named.topics-of.cart") {
      if (std::exchange(armed, false)) failing = claim.epoch;
      if (claim.epoch == failing) return done(absl::UnavailableError("the disk is gone"));
    }
    MemoryStateStore::Save(claim, std::move(snapshot), timeout, std::move(done));
  }
  bool seen_by_other_processes() const override { return true; }

  bool armed = false;
  std::optional<Epoch> failing;
};

// Returns the runs of consecutive numbers, such as " 1-4 7-9".
std::string RunsOf(const std::vector<int>& numbers) {
  std::string text;
  for (size_t i = 0; i < numbers.size(); ++i) {
    const std::string number = std::to_string(numbers[i]);
    if (i == 0 || numbers[i - 1] + 1 != numbers[i]) text += " " + number;
    if (i + 1 == numbers.size() || numbers[i] + 1 != numbers[i + 1]) text += "-" + number;
  }
  return text;
}

class MovingTopicsTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  void Start(testing::TestClusterOptions options = {}) {
    const GrainOptions local{.placement = {.strategy = PlacementStrategy::kLocal, .scope = scope_}};
    options.seed = GetParam();
    options.kinds = {[=, this](System& system) { return system.Host<Cart>(local, &scene_); },
                     [=, this](System& system) { return system.Host<BareCart>(local, &scene_); }};
    cluster_.emplace(options);
  }
  template <typename Api = CartApi>
  void Subscribe(int node) {
    ASSERT_EQ(cluster_->system(node).Grain<Api>("a").Ask(Follow{}), Status());
    cluster_->RunFor(3s);
  }
  int Host() { return cluster_->NodeOf({"quern.named.topics-of.cart", "a"}).value(); }

  void Publish(System& system, int publisher, size_t bytes = 0) {
    const Price price{publisher, sent_[publisher] + 1, std::string(bytes, 'x')};
    if (system.topics().Publish("prices", price, {.timeout = 0s}).ok()) ++sent_[publisher];
  }
  void KeepPublishing(int node, Duration period = 10ms, size_t bytes = 0) {
    System& system = cluster_->system(node);
    const std::function<void()> tick = [=, this, &system] {
      if (publishes_) Publish(system, node, bytes);
    };
    ASSERT_EQ(system.SpawnUnnamed<Ticker>(tick, period).status(), Status());
    cluster_->RunFor(200ms);
  }

  // Leaves the subscription with a backlog on node 0.
  void SubscribeWithBacklog() {
    scene_.work = 1s;
    Subscribe(0);
    for (int i = 0; i < 20; ++i) Publish(cluster_->system(1), 1);
    cluster_->RunFor(10ms);
  }
  void Move() {
    ASSERT_EQ(cluster_->Drain(0), Status());
    ASSERT_TRUE(cluster_->RunUntil(
        [&] { return cluster_->NodeOf({"quern.named.topics-of.cart", "a"}).value_or(0) != 0; }));
  }
  // Keeps the former host silent for longer than the next one waits.
  void MoveInSilence() {
    Move();
    cluster_->Pause(0);
    cluster_->RunFor(11s);
  }

  void ExpectAllOnceAndInOrder(Duration within = 10s) {
    cluster_->RunFor(3s);
    publishes_ = false;
    cluster_->RunFor(within);
    ASSERT_FALSE(sent_.empty());
    for (const auto& [publisher, count] : sent_) {
      EXPECT_EQ(RunsOf(scene_.numbers[publisher]), " 1-" + std::to_string(count))
          << "of node " << publisher;
    }
    EXPECT_EQ(scene_.last.lost, 0);
  }

  Scene scene_;
  FailingStore store_;
  GrainScope scope_ = GrainScope::kAutomatic;
  std::map<int, int> sent_;
  bool publishes_ = true;
  std::optional<testing::TestCluster> cluster_;
};

INSTANTIATE_TEST_SUITE_P(Seeds, MovingTopicsTest, ::testing::Values(1, 2, 3));

// ---- Stored subscriptions

TEST_P(MovingTopicsTest, ASubscriptionMissesNothingWhenItsHostsStopOneAfterTheOther) {
  Start({.nodes = 4});
  Subscribe(0);
  for (int node = 0; node < 4; ++node) KeepPublishing(node);

  for (int stops = 0; stops < 3; ++stops) EXPECT_EQ(cluster_->Stop(Host()), Status());

  ExpectAllOnceAndInOrder();
  EXPECT_EQ(scene_.last.interruptions, 0);
}

TEST_P(MovingTopicsTest, ASubscriptionMayMoveAgainBeforeItsMessagesHaveFollowed) {
  scene_.work = 50ms;
  Start({.nodes = 4});
  Subscribe(0);
  for (int node = 0; node < 4; ++node) KeepPublishing(node, 100ms);

  for (int drains = 0; drains < 3; ++drains) {
    ASSERT_EQ(cluster_->Drain(Host()), Status());
    cluster_->RunFor(100ms * GetParam());
  }

  ExpectAllOnceAndInOrder(30s);
  EXPECT_EQ(scene_.last.interruptions, 0);
}

TEST_P(MovingTopicsTest, TheBacklogOfAMoveMayExceedTheBuffer) {
  scene_.options.buffer = 16;
  Start();
  Subscribe(0);
  KeepPublishing(1, 5ms);

  ASSERT_EQ(cluster_->Drain(0), Status());

  ExpectAllOnceAndInOrder();
}

TEST_P(MovingTopicsTest, ASlowReaderOfTheLatestValueCatchesUpAfterAMove) {
  scene_.options.buffer = 1;
  scene_.work = 200ms;
  Start();
  Subscribe(0);
  KeepPublishing(1);

  ASSERT_EQ(cluster_->Drain(0), Status());
  cluster_->RunFor(15s);

  EXPECT_GT(scene_.numbers[1].back(), sent_[1] - 50);
}

TEST_P(MovingTopicsTest, ABlockingSubscriptionKeepsABacklogOfManyPages) {
  scene_.options = {.buffer = 20, .when_full = SlowSubscriber::kBlock};
  scene_.work = 100ms;
  Start();
  Subscribe(0);
  KeepPublishing(1, 10ms, 200'000);
  cluster_->RunFor(1s);

  ASSERT_EQ(cluster_->Drain(0), Status());

  ExpectAllOnceAndInOrder(30s);
}

TEST_P(MovingTopicsTest, TheBufferOfBareValuesMovesToo) {
  scene_.work = 100ms;
  Start();
  Subscribe<BareCartApi>(0);
  for (int i = 0; i < 50; ++i) Publish(cluster_->system(1), 1);

  ASSERT_EQ(cluster_->Drain(0), Status());

  ExpectAllOnceAndInOrder();
}

TEST_P(MovingTopicsTest, NewOptionsOfAnotherProcessKeepTheMessages) {
  scene_.work = 20ms;
  Start({.nodes = 2});
  Subscribe(0);
  KeepPublishing(1, 15ms);

  ASSERT_EQ(cluster_->Drain(0), Status());
  scene_.options.buffer = 2000;
  Subscribe(1);

  ExpectAllOnceAndInOrder();
  EXPECT_EQ(cluster_->system(1).topics().Stats().subscriptions.at(0).capacity, 2000);
}

TEST_P(MovingTopicsTest, ACrashOfTheFormerHostCountsAsAnInterruptionAndRepeatsNothing) {
  Start();
  Subscribe(0);
  KeepPublishing(1);

  ASSERT_EQ(cluster_->Drain(0), Status());
  cluster_->Crash(0);
  cluster_->RunFor(15s);

  const std::vector<int>& numbers = scene_.numbers[1];
  EXPECT_EQ(std::ranges::adjacent_find(numbers, std::greater_equal()), numbers.end());
  EXPECT_GT(numbers.back(), sent_[1] - 5);
  EXPECT_EQ(scene_.last.interruptions, 1);
}

TEST_P(MovingTopicsTest, AnUnsubscribeOnTheFormerHostEndsASubscriptionThatMoves) {
  Start();
  Subscribe(0);
  System& former = cluster_->system(0);

  ASSERT_EQ(cluster_->Drain(0), Status());
  ASSERT_EQ(former.topics().Unsubscribe<Price>("prices", former.Grain<CartApi>("a")), Status());
  KeepPublishing(1);
  cluster_->RunFor(5s);

  EXPECT_TRUE(scene_.numbers.empty());
  EXPECT_TRUE(former.topics().Stats().subscriptions.empty());
}

TEST_P(MovingTopicsTest, AStopWithAShortLeaseWaitsForTheDeliveryInFlight) {
  scene_.work = 2s;
  Start({.nodes = 2, .configure = [](int, ClusterNodeOptions& node) { node.lease = 6s; }});
  Subscribe(0);
  ASSERT_EQ(cluster_->system(0).Deactivate(cluster_->system(0).Grain<CartApi>("a")), Status());
  cluster_->RunFor(1s);
  Subscribe(1);  // the grain now runs on another node than its subscription
  ASSERT_NE(cluster_->NodeOf({"cart", "a"}), Host());
  Publish(cluster_->system(0), 0);
  cluster_->RunFor(10ms);

  EXPECT_EQ(cluster_->Stop(0), Status());

  ExpectAllOnceAndInOrder();
}

TEST_P(MovingTopicsTest, AStopCountsTheMessagesThatItCannotPassOn) {
  Start();
  Subscribe(0);
  KeepPublishing(0);
  ASSERT_EQ(cluster_->Drain(0), Status());

  cluster_->Pause(Host());

  EXPECT_THAT(cluster_->Stop(0).ToString(), ::testing::HasSubstr("in subscriptions"));
}

TEST_P(MovingTopicsTest, LateMessagesFollowTheirSubscriptionIfNoneHasOvertakenThem) {
  Start();
  SubscribeWithBacklog();
  MoveInSilence();
  ASSERT_LT(scene_.numbers[1].size(), 10);

  EXPECT_EQ(cluster_->Stop(0), Status());

  ExpectAllOnceAndInOrder(30s);
  EXPECT_EQ(scene_.last.interruptions, 0);
}

TEST_P(MovingTopicsTest, AStopCountsLateMessagesThatOthersHaveOvertaken) {
  Start();
  SubscribeWithBacklog();
  MoveInSilence();
  Publish(cluster_->system(1), 1);
  cluster_->RunFor(100ms);

  EXPECT_THAT(cluster_->Stop(0).ToString(), ::testing::HasSubstr("in subscriptions"));

  cluster_->RunFor(30s);
  EXPECT_TRUE(std::ranges::is_sorted(scene_.numbers[1]));
  EXPECT_EQ(scene_.numbers[1].back(), 21);
  EXPECT_EQ(scene_.last.interruptions, 1);
}

TEST_P(MovingTopicsTest, AStopCountsNothingForASubscriptionThatHasEnded) {
  Start();
  SubscribeWithBacklog();
  Move();
  System& other = cluster_->system(1);
  ASSERT_EQ(other.topics().Unsubscribe<Price>("prices", other.Grain<CartApi>("a")), Status());

  EXPECT_EQ(cluster_->Stop(0), Status());
}

TEST_P(MovingTopicsTest, AStopCountsTheMessagesOfAMoveThatCouldNotBeSaved) {
  Start(
      {.configure = [this](int, ClusterNodeOptions& node) { node.system.state_store = &store_; }});
  Subscribe(0);
  scene_.work = 20ms;
  KeepPublishing(1);
  store_.armed = true;

  EXPECT_THAT(cluster_->Stop(0).ToString(), ::testing::HasSubstr("in subscriptions"));
}

TEST_P(MovingTopicsTest, ASubscriptionFollowsItsHomeToAnotherDatacenter) {
  scope_ = GrainScope::kGlobal;
  Start({.nodes = 2, .datacenters = {"west", "east", "south"}});
  Subscribe(0);
  for (int node = 0; node < 6; ++node) KeepPublishing(node, 20ms);

  ASSERT_EQ(cluster_->DrainDatacenter(cluster_->DatacenterOf(Host())), Status());
  cluster_->RunFor(5s);

  ExpectAllOnceAndInOrder();
}

// ---- Bridges

TEST_P(MovingTopicsTest, ARollingRestartOfTheSendingDatacenterLosesNothing) {
  scope_ = GrainScope::kDatacenter;
  Start({.datacenters = {"west", "east"}});
  Subscribe(4);
  for (const int node : {0, 1, 2}) KeepPublishing(node);

  for (const int node : {0, 1, 2}) {
    EXPECT_EQ(cluster_->Stop(node), Status());
    cluster_->Restart(node);
    cluster_->RunFor(1s);
    KeepPublishing(node);
  }

  ExpectAllOnceAndInOrder();
}

TEST_P(MovingTopicsTest, TheBridgesOfBothDatacentersAndTheSubscriptionMayMoveTogether) {
  scope_ = GrainScope::kDatacenter;
  Start({.datacenters = {"west", "east"}});
  Subscribe(3);
  for (int node = 0; node < 6; ++node) KeepPublishing(node, 20ms);

  for (const int node : {0, 1}) {
    ASSERT_EQ(cluster_->Drain(node), Status());
    EXPECT_EQ(cluster_->Stop(node + 3), Status());
    EXPECT_EQ(cluster_->Stop(node), Status());
  }

  ExpectAllOnceAndInOrder();
}

TEST_P(MovingTopicsTest, TheLastNodeOfADatacenterCompletesItsStreams) {
  scope_ = GrainScope::kDatacenter;
  scene_.options.buffer_bytes = 64U << 20;
  Start({.nodes = 1, .datacenters = {"west", "east"}, .round_trip = 200ms});
  Subscribe(1);
  for (int i = 0; i < 35; ++i) Publish(cluster_->system(0), 0, 100'000);

  EXPECT_EQ(cluster_->Stop(0), Status());

  ExpectAllOnceAndInOrder();
}

}  // namespace quern::moving_topics_test
