// A stop finishes the work that its node has accepted, or fails and counts the rest.

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/channels.h"
#include "quern/delivery.h"
#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"

namespace quern::accepted_work {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using testing::IsOk, testing::TestCluster;

struct Pay {
  int64_t takes_ms = 10;
  int64_t hops = 0;  // it passes through that many other grains first
};
struct Spin {};
struct Bequeath {};
struct TillApi : Protocol<void(Pay), void(Spin), void(Bequeath), Confirmation(Batch<Pay>)> {
  static constexpr std::string_view kKind = "till";
};
struct ClerkApi : Protocol<void(Pay)> {
  static constexpr std::string_view kKind = "clerk";
  struct Arguments {};
};

int paid = 0;  // on all nodes

struct Till : Grain<TillApi> {
  Status On(const Pay& pay, Context& context) {
    if (Status slept = SleepFor(pay.takes_ms * 1ms); !slept.ok()) return slept;
    if (pay.hops > 0) {
      context.Grain<TillApi>(key() + "+").Tell(Pay{pay.takes_ms, pay.hops - 1});
      return absl::OkStatus();
    }
    Status saved = marks.Save();
    if (saved.ok()) ++paid;
    return saved;
  }
  void On(const Spin&, Context& context) {
    SleepFor(10ms).IgnoreError();
    context.Grain<TillApi>(key()).Tell(Spin{});
  }
  void On(const Bequeath&, Context& context) { heir = context.Grain<TillApi>("heir"); }
  Confirmation On(const Batch<Pay>& batch) {
    SleepFor(1s).IgnoreError();
    return marks->Apply(batch, [](const Pay&) { ++paid; });
  }
  void OnDeactivate(const Status& /*why*/) override {
    for (int i = 0; heir && i < 5; ++i) heir->Tell(Pay{});
  }

  State<Marks> marks{this};
  std::optional<Ref<TillApi>> heir;
};

struct Clerk : Actor<ClerkApi> {
  explicit Clerk(ClerkApi::Arguments = {}) {}

  void On(const Pay& pay) {
    if (SleepFor(pay.takes_ms * 1ms).ok()) ++paid;
  }
};

struct Guest : Clerk {
  Guest() = default;

  void OnStop(Context& context) {
    EXPECT_THAT(context.Grain<TillApi>("asked").Ask(Pay{}), IsOk());
    context.Grain<TillApi>("told").Tell(Pay{});
  }
};

struct Shape {
  int nodes = 2;
  int hosts = 1;  // the first nodes of each datacenter
  std::vector<std::string> datacenters = {};
  Duration lease = 20s;
  Duration handler_timeout = 5s;
  Duration stop_timeout = 1min;
};

class AcceptedWorkTest : public ::testing::Test {
 protected:
  void Start(const Shape& shape = {}) {
    paid = 0;
    const auto configure = [shape](int node, ClusterNodeOptions& options) {
      options.lease = shape.lease;
      options.stop_handler_timeout = shape.handler_timeout;
      options.system.stop_timeout = shape.stop_timeout;
      if (node % shape.nodes >= shape.hosts) return;
      options.kinds = {KindOf<Till>({.placement = {.strategy = PlacementStrategy::kLocal}}),
                       NamedKindOf<Clerk>()};
    };
    cluster_.emplace(testing::TestClusterOptions{
        .nodes = shape.nodes, .configure = configure, .datacenters = shape.datacenters});
  }
  System& system(int node) { return cluster_->system(node); }
  Ref<TillApi> till(int node = 0) { return system(node).Grain<TillApi>("one"); }
  static void TellMany(const auto& receiver, int count, Pay pay = {}) {
    for (int i = 0; i < count; ++i) ASSERT_EQ(receiver.Tell(pay), TellResult::kAccepted);
  }
  Status Stop(int node) {
    const Time began = cluster_->clock().Now();
    Status stopped = cluster_->Stop(node);
    took_ms_ = (cluster_->clock().Now() - began) / 1ms;
    return stopped;
  }
  static auto Drops(int count) { return HasSubstr("has dropped " + std::to_string(count) + " of"); }

  std::optional<TestCluster> cluster_;
  int64_t took_ms_ = 0;
};

// The only node, the only host, and the last node of the only datacenter or of one of two.
class LastHostTest : public AcceptedWorkTest, public ::testing::WithParamInterface<int> {
  void SetUp() override {
    const Shape shapes[] = {{1}, {2}, {1, 1, {"east"}}, {1, 1, {"east", "west"}}};
    Start(shapes[GetParam()]);
  }
};
INSTANTIATE_TEST_SUITE_P(Shapes, LastHostTest, ::testing::Range(0, 4));

TEST_P(LastHostTest, ItHandlesItsTellsAndThoseThatTheyCause) {
  TellMany(till(), 200, {.hops = 3});

  EXPECT_THAT(Stop(0), IsOk());

  EXPECT_EQ(paid, 200);
  EXPECT_LT(took_ms_, 15'000);
}

TEST_P(LastHostTest, ItHandlesTheTellsBehindAHandlerThatHangs) {
  till().Tell(Pay{.takes_ms = 3'600'000});
  TellMany(till(), 20);

  EXPECT_THAT(Stop(0).ToString(), Drops(1));

  EXPECT_EQ(paid, 20);
}

TEST_P(LastHostTest, TheTellsOfOnDeactivateAndTheCallsOfOnStopArrive) {
  ASSERT_THAT(till().Ask(Bequeath{}), IsOk());
  ASSERT_THAT(system(0).Spawn<Guest>("guest").value().Ask(Pay{}), IsOk());

  EXPECT_THAT(Stop(0), IsOk());
  cluster_->RunFor(1s);

  EXPECT_EQ(paid, 8);
}

TEST_F(AcceptedWorkTest, ALongMailboxMovesToAnotherHostWithoutDelayingTheStop) {
  Start({.hosts = 2});
  TellMany(till(), 100, {.takes_ms = 100});

  EXPECT_THAT(Stop(0), IsOk());

  EXPECT_LT(took_ms_, 3000);
  EXPECT_TRUE(cluster_->RunUntil([] { return paid == 100; }));
}

TEST_F(AcceptedWorkTest, ActorsWithAndWithoutANameHandleTheirMailboxes) {
  Start({.nodes = 1});
  TellMany(SpawnSingleton<ClerkApi>(system(0), "named", {}).value(), 200);
  TellMany(system(0).Spawn<Clerk>("plain").value(), 5, {.takes_ms = 2000});

  EXPECT_THAT(Stop(0), IsOk());

  EXPECT_EQ(paid, 205);
}

TEST_F(AcceptedWorkTest, AProducerDeliversItsMessages) {
  Start();
  auto producer = ReliableProducer<Pay>::Open(system(1), till(1)).value();
  for (int i = 0; i < 200; ++i) {
    ASSERT_THAT(producer.Send(Pay{}), IsOk());
    cluster_->RunFor(1ms);
  }

  EXPECT_THAT(Stop(1), IsOk());

  EXPECT_EQ(paid, 200);
}

TEST_F(AcceptedWorkTest, APoolFinishesItsJobs) {
  Start();
  auto pool = WorkPool<Pay>::Open(system(1)).value();
  ASSERT_THAT(pool.AddWorker(till(1)), IsOk());
  for (int i = 0; i < 100; ++i) ASSERT_THAT(pool.Submit(Pay{.takes_ms = 100}), IsOk());

  EXPECT_THAT(Stop(1), IsOk());

  EXPECT_EQ(paid, 100);
}

TEST_F(AcceptedWorkTest, AnAtLeastOnceChannelEmptiesItsBuffers) {
  for (const int receiver : {0, 1}) {
    Start();
    auto values = system(receiver).Receive<Pay>("pay", {.buffer = 10}).value();
    const auto feed = values.ReceiveInto(system(receiver).Spawn<Clerk>("clerk").value()).value();
    SendOptions options{.buffer = 100};
    options.delivery = DeliveryMode::kAtLeastOnce;
    options.timeout = 1min;
    auto sender = system(1).Send<Pay>("pay", options).value();
    for (int i = 0; i < 100; ++i) sender.Send(Pay{.takes_ms = 100});

    EXPECT_THAT(Stop(1), IsOk());

    EXPECT_EQ(paid, 100) << receiver;
  }
}

TEST_F(AcceptedWorkTest, TellsBeyondTheBudgetAreCounted) {
  for (const Shape& shape : {Shape{1}, Shape{2}, Shape{1, 1, {}, 3s}, Shape{2, 1, {}, 3s}}) {
    Start(shape);
    TellMany(till(), 1000, {.takes_ms = 100});

    const Status stopped = Stop(0);

    EXPECT_TRUE(absl::IsDeadlineExceeded(stopped));
    EXPECT_THAT(stopped.ToString(), Drops(1000 - paid));
    EXPECT_LE(took_ms_, 60'000);
  }
}

TEST_F(AcceptedWorkTest, TellsWhoseHandlersAreCancelledAreCounted) {
  Start({.nodes = 1});
  TellMany(till(), 3, {.takes_ms = 7000});

  const Status stopped = Stop(0);

  EXPECT_THAT(stopped.ToString(), Drops(3 - paid));
}

TEST_F(AcceptedWorkTest, ARaisedHandlerTimeoutHoldsBeyondTheLease) {
  for (const int nodes : {1, 3}) {
    Start({.nodes = nodes, .hosts = nodes, .handler_timeout = 1min, .stop_timeout = 5min});
    till().Tell(Pay{.takes_ms = 50'000});

    EXPECT_THAT(Stop(0), IsOk());

    EXPECT_EQ(paid, 1) << nodes;
  }
}

TEST_F(AcceptedWorkTest, ARaisedStopTimeoutLetsALongChainEnd) {
  Start({.nodes = 1, .stop_timeout = 5min});
  till().Tell(Pay{.takes_ms = 100, .hops = 150});

  EXPECT_THAT(Stop(0), IsOk());

  EXPECT_EQ(paid, 1);
}

TEST_F(AcceptedWorkTest, APlainSubscriptionEmptiesItsBuffer) {
  Start({.nodes = 1});
  ASSERT_THAT(system(0).topics().Subscribe<Pay>("pay", till()), IsOk());
  for (int i = 0; i < 200; ++i)
    ASSERT_THAT(system(0).topics().Publish("pay", Pay{.takes_ms = 100}), IsOk());

  EXPECT_THAT(Stop(0), IsOk());

  EXPECT_EQ(paid, 200);
}

TEST_F(AcceptedWorkTest, TheRestOfAPlainSubscriptionIsCounted) {
  Start({.nodes = 1});
  ASSERT_THAT(system(0).topics().Subscribe<Pay>("pay", till()), IsOk());
  for (int i = 0; i < 200; ++i)
    ASSERT_THAT(system(0).topics().Publish("pay", Pay{.takes_ms = 1000}), IsOk());

  EXPECT_THAT(Stop(0).ToString(), ::testing::ContainsRegex("1[45]. in subscriptions"));
}

TEST_F(AcceptedWorkTest, TellsThatThePeerHasNotConfirmedAreCounted) {
  Start({.nodes = 3});
  TellMany(till(1), 3);
  ASSERT_THAT(till(1).Ask(Pay{}), IsOk());
  cluster_->RunFor(1s);
  cluster_->Pause(0);
  ASSERT_FALSE(till(1).Ask(Pay{}, 100ms).ok());
  TellMany(till(1), 7);

  EXPECT_THAT(Stop(1).ToString(), HasSubstr("may have dropped 7 tells"));
}

TEST_F(AcceptedWorkTest, WorkThatMakesNoProgressIsCounted) {
  Start({.nodes = 1, .hosts = 0});
  auto pool = WorkPool<Pay>::Open(system(0)).value();
  ASSERT_THAT(pool.Submit(Pay{}), IsOk());
  SendOptions options{.buffer = 2};
  options.delivery = DeliveryMode::kAtLeastOnce;
  options.timeout = 1min;
  auto sender = system(0).Send<Pay>("pay", options).value();
  for (int i = 0; i < 2; ++i) sender.Send(Pay{});
  TellMany(system(0).Spawn<Clerk>("clerk").value(), 5, {.takes_ms = 3'600'000});

  EXPECT_THAT(
      Stop(0).ToString(),
      HasSubstr("(4 in mailboxes of actors, 1 in producers and work pools, 2 in channels)"));
  EXPECT_LT(took_ms_, 18'000);  // a pool gets three times the patience
}

TEST_F(AcceptedWorkTest, AGrainThatTellsItselfDoesNotHoldUpTheStop) {
  Start({.nodes = 1});
  till().Tell(Spin{});

  EXPECT_THAT(Stop(0).ToString(), Drops(1));
  EXPECT_LT(took_ms_, 9000);
}

TEST_F(AcceptedWorkTest, ActorsAndTheirHooksCallTheGrainsOfOtherNodes) {
  Start();
  ASSERT_THAT(system(1).Spawn<Guest>("guest").value().Ask(Pay{}), IsOk());
  ASSERT_THAT(system(1).shutdown().On(ShutdownPhase::kBeforeActorsStop, "pay",
                                      [&] { return till(1).Ask(Pay{}); }),
              IsOk());

  EXPECT_THAT(Stop(1), IsOk());

  EXPECT_EQ(paid, 4);
}

TEST_F(AcceptedWorkTest, TheNodeLeavesAlthoughAHookOfItsActorsHangs) {
  Start();
  const auto hook = [&] {
    const auto left =
        system(0).events().Subscribe<cluster::MemberLeft>([](const auto&) { ++paid; });
    EXPECT_TRUE(cluster_->RunUntil([] { return paid == 1; }, 20s));
    return absl::OkStatus();
  };
  ASSERT_THAT(system(1).shutdown().On(ShutdownPhase::kBeforeActorsStop, "wait", hook), IsOk());

  EXPECT_THAT(Stop(1), IsOk());
}

}  // namespace quern::accepted_work
