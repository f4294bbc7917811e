// A slow store causes waiting or a refusal, never loss.

#include "slow_store.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "quern/runtime/future.h"
#include "quern/testing/step_system.h"
#include "quern/testing/test_cluster.h"

namespace quern::slow_store_test {

using namespace std::chrono_literals;

struct Add {
  bool held = false;
  bool nested = false;  // it asks another grain after its save
};
struct Read {};
struct SaveAtTheEnd {
  int64_t idle_seconds = 0;
};
struct TallyApi : Protocol<int64_t(Add), int64_t(Read), void(SaveAtTheEnd)> {
  static constexpr std::string_view kKind = "tally";
};

struct Tally : Grain<TallyApi> {
  explicit Tally(int* its_runs) : runs(its_runs) {}

  StatusOr<int64_t> On(const Add& add, Context& context) {
    *runs += !key().starts_with('-');
    const auto raise = [](int64_t& value) { return ++value; };
    if (add.held) return sum.UpdateSoon(raise);
    StatusOr<int64_t> saved = sum.Update(raise);
    if (!add.nested || !saved.ok()) return saved;
    return context.system().Grain<TallyApi>("-" + key()).Ask(Add{});
  }
  int64_t On(const Read&) { return *sum; }
  void On(const SaveAtTheEnd& order) {
    saves_at_the_end = true;
    SetIdleTimeout(std::chrono::seconds(order.idle_seconds));
  }
  void OnDeactivate(const Status& /*why*/) override {
    if (saves_at_the_end) sum.Save().IgnoreError();
  }

  int* const runs;
  bool saves_at_the_end = false;
  State<int64_t> sum{this};
};

// The parameter is the number of nodes; 0 is a System without a cluster.
class SlowStoreTest : public ::testing::TestWithParam<int> {
 protected:
  static constexpr int kRate = 100;  // calls per second
  static constexpr int kGrains = 1'000;
  static constexpr int kAlwaysNew = 1'000'000;

  struct Load {
    int capacity = kRate;  // asks per second
    int times = 10;
    int grains = kGrains;
    Add add = {};
  };

  void Start(GrainOptions options = {}) {
    options.state_store = &store_;
    if (GetParam() == 0) {
      ASSERT_TRUE(alone_.emplace().Host<Tally>(options, &runs_).ok());
    } else {
      cluster_.emplace(testing::TestClusterOptions{.nodes = GetParam(),
                                                   .kinds = {KindOf<Tally>(options, &runs_)}});
    }
    store_.RunIn(system());
  }

  System& system() { return alone_ ? *alone_ : cluster_->system(0); }
  Time Now() { return system().clock().Now(); }
  void RunFor(Duration time) { alone_ ? alone_->RunFor(time) : cluster_->RunFor(time); }
  Ref<TallyApi> tally(int key) { return system().Grain<TallyApi>(std::to_string(key)); }

  template <typename Message>
  void TellEach(int from, int to, Message message) {
    for (int key = from; key < to; ++key)
      ASSERT_EQ(tally(key).Tell(message), TellResult::kAccepted);
  }
  void Activate(int from, int to) {
    TellEach(from, to, Read{});
    RunFor(3s);
  }

  void Ask(int key, Add add, Duration timeout) {
    AskThen(tally(key), add, timeout, [this, sent = Now()](const StatusOr<int64_t>& sum) {
      const bool is_refused = absl::IsUnavailable(sum.status());
      ++(sum.ok() ? answered_ : is_refused ? refused_ : unknown_);
      refused_at_once_ += is_refused && Now() - sent < 100ms;
    });
  }

  void ExpectToWithstand(const Load& load) {
    constexpr int kSeconds = 16;
    store_.calls_per_second = kRate;
    int sent = 0;
    int answered_at_half = 0;
    for (int step = 1; step <= kSeconds * 100; ++step) {
      while (sent < step * load.capacity * load.times / 100)
        Ask(1 + sent++ % load.grains, load.add, 5s);
      RunFor(10ms);
      if (step == kSeconds * 50) answered_at_half = answered_;
    }
    EXPECT_GE(answered_ - answered_at_half, 0.8 * load.capacity * kSeconds / 2);
    RunFor(6s);
    EXPECT_EQ(answered_ + refused_ + unknown_, sent);
    EXPECT_LT(unknown_, sent / 100);
    EXPECT_LE(runs_, answered_ + unknown_) << "a refused ask has run";
    EXPECT_TRUE(tally(0).Ask(Add{}, 1s).ok()) << "work is left over";
  }

  SlowStore store_;
  int runs_ = 0;
  int answered_ = 0;
  int refused_ = 0;
  int refused_at_once_ = 0;
  int unknown_ = 0;
  std::optional<testing::StepSystem> alone_;
  std::optional<testing::TestCluster> cluster_;
};

INSTANTIATE_TEST_SUITE_P(Nodes, SlowStoreTest, ::testing::Values(0, 1, 3),
                         ::testing::PrintToStringParamName());

TEST_P(SlowStoreTest, TellsToNewGrainsWaitForLongerThanEveryTimeout) {
  Start();
  store_.calls_per_second = kRate;

  TellEach(0, 2'500, Add{});
  RunFor(55s);

  EXPECT_EQ(store_.saves, 2'500);
}

TEST_P(SlowStoreTest, TellsSurviveClaimsThatTimeOut) {
  Start();
  store_.calls_per_second = 3;

  TellEach(0, 30, SaveAtTheEnd{60});
  RunFor(40s);
  store_.calls_per_second = kRate;
  RunFor(2min);

  EXPECT_EQ(store_.saves, 30);
}

TEST_P(SlowStoreTest, TellsToActiveGrainsAreAllSavedAndReadsDoNotWait) {
  Start({.reentrancy = Reentrancy::kAllowAll});
  Activate(-1, kGrains);
  store_.calls_per_second = kRate;

  TellEach(0, kGrains, Add{});
  TellEach(0, kGrains, Add{});
  RunFor(1s);
  EXPECT_TRUE(tally(-1).Ask(Read{}, 20ms).ok());
  RunFor(21s);

  EXPECT_EQ(store_.saves, 2 * kGrains);
}

TEST_P(SlowStoreTest, AsksWithEnoughTimeAreNotRefused) {
  Start();
  store_.calls_per_second = kRate;

  for (int key = 0; key < kGrains; ++key) Ask(key, {}, 30s);
  RunFor(30s);

  EXPECT_EQ(answered_, kGrains);
}

TEST_P(SlowStoreTest, AnAskBehindAWaitingTellIsRefused) {
  Start();
  Activate(0, kGrains);
  store_.calls_per_second = kRate;
  TellEach(0, kGrains, Add{});
  RunFor(100ms);
  TellEach(kGrains - 1, kGrains, Add{});

  const Status asked = tally(kGrains - 1).Ask(Read{}, 2s).status();

  EXPECT_TRUE(absl::IsUnavailable(asked)) << asked;
  EXPECT_EQ(ReasonOf(asked), Reason::kStorageUnavailable);
}

TEST_P(SlowStoreTest, WithstandsTwiceItsCapacity) {
  Start();
  Activate(0, kGrains);
  ExpectToWithstand({.times = 2});
}

TEST_P(SlowStoreTest, WithstandsTenTimesItsCapacityAndRefusesMostAsksAtOnce) {
  Start();
  Activate(0, 4 * kGrains);
  ExpectToWithstand({.grains = 4 * kGrains});
  EXPECT_GT(refused_at_once_, refused_ / 2);
}

TEST_P(SlowStoreTest, WithstandsAsksToNewGrains) {
  Start();
  ExpectToWithstand({.capacity = kRate / 2, .grains = kAlwaysNew});
}

TEST_P(SlowStoreTest, WithstandsAsksToOneGrain) {
  Start();
  ExpectToWithstand({.times = 2, .grains = 1});
}

TEST_P(SlowStoreTest, WithstandsHeldSaves) {
  Start();
  Activate(0, kGrains);
  ExpectToWithstand({.add = {.held = true}});
}

TEST_P(SlowStoreTest, WithstandsHandlersThatAskOtherGrains) {
  Start();
  Activate(-kGrains, kGrains);
  ExpectToWithstand({.capacity = kRate / 2, .add = {.nested = true}});
}

TEST_P(SlowStoreTest, IdleEndsShareTheLimitWithActivationsAndSaves) {
  Start();
  TellEach(0, kGrains, SaveAtTheEnd{5});
  RunFor(4s);
  store_.calls_per_second = kRate;
  store_.most_in_flight = 0;

  TellEach(kGrains, 2 * kGrains, Add{});
  RunFor(35s);

  EXPECT_EQ(store_.saves, 2 * kGrains);
  EXPECT_LE(store_.most_in_flight, 64 * std::max(GetParam(), 1));
}

TEST_P(SlowStoreTest, AStopSavesAllAtAVerySlowStore) {
  Start({.placement = {.strategy = PlacementStrategy::kLocal}});
  TellEach(0, 300, SaveAtTheEnd{1'000});
  RunFor(3s);
  store_.calls_per_second = 20;

  system().Stop();

  EXPECT_EQ(store_.saves, 300);
}

TEST(SlowLeaveTest, ALongerStopTimeoutLetsAllGrainsSave) {
  SlowStore store;
  int runs = 0;
  GrainOptions kind{.placement = {.strategy = PlacementStrategy::kLocal}};
  kind.state_store = &store;
  testing::TestCluster cluster(
      {.nodes = 2,
       .kinds = {KindOf<Tally>(kind, &runs)},
       .configure = [](int, ClusterNodeOptions& node) { node.system.stop_timeout = 5min; }});
  store.RunIn(cluster.system(0));
  for (int key = 0; key < 900; ++key) {
    const Ref<TallyApi> tally = cluster.system(1).Grain<TallyApi>(std::to_string(key));
    ASSERT_EQ(tally.Tell(SaveAtTheEnd{1'000}), TellResult::kAccepted);
  }
  cluster.RunFor(3s);
  store.calls_per_second = 20;

  EXPECT_EQ(cluster.Stop(1), absl::OkStatus());

  EXPECT_EQ(store.saves, 900);
}

TEST_P(SlowStoreTest, ADistantStoreGetsThousandsOfCallsAtOnce) {
  Start();
  store_.distance = 100ms;

  TellEach(0, 8'000, Add{});
  RunFor(2s);

  EXPECT_EQ(store_.saves, 8'000);
  EXPECT_GT(store_.most_in_flight, 2'000);
}

TEST_P(SlowStoreTest, AStoreThatBecomesDistantRegainsItsRate) {
  Start();
  Activate(0, 3 * kGrains);
  store_.distance = 500ms;

  TellEach(0, 3 * kGrains, Add{});
  RunFor(15s);

  EXPECT_EQ(store_.saves, 3 * kGrains);
}

TEST_P(SlowStoreTest, AStoreThatAlwaysTakesMostOfTheTimeoutGetsManyCallsAtOnce) {
  Start();
  Activate(0, kGrains);
  store_.distance = 3s;

  TellEach(0, kGrains, Add{});
  RunFor(3min);

  EXPECT_EQ(store_.saves, kGrains);
}

TEST_P(SlowStoreTest, WorkContinuesAfterAnOutage) {
  Start();
  Activate(0, kGrains);
  store_.calls_per_second = 0;
  for (int key = 0; key < kGrains; ++key) Ask(key, {}, 5s);
  RunFor(20s);
  store_.calls_per_second = 1e6;
  store_.saves = 0;

  TellEach(0, kGrains, Add{});
  RunFor(2s);

  EXPECT_GT(refused_, kGrains * 3 / 4);
  EXPECT_EQ(store_.saves, kGrains);
}

}  // namespace quern::slow_store_test
