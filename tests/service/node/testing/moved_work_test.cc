// The work that a named actor or a grain has accepted survives its move, or fails the stop of its node.

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/named_actors.h"
#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::moved_work {

using namespace std::chrono_literals;
using ::testing::ElementsAre, ::testing::HasSubstr;
using testing::IsOk, testing::TestCluster;

struct Enter {
  int64_t number = 0;  // a negative one is turned away
};
struct Open {};
struct Quote {};  // a pipe of two seconds answers it
struct Sweep {
  int64_t takes_ms = 0;
};
struct Delegate {
  int64_t count = 0;
  int64_t takes_ms = 0;
};
struct Hang {};
struct DoorApi : Protocol<std::string(Enter), void(Open), int(Quote), void(Delegate), void(Hang)> {
  static constexpr std::string_view kKind = "door";
  struct Arguments {};
};
struct HallApi : Protocol<std::string(Enter), void(Sweep), int(Quote), void(Open)> {
  static constexpr std::string_view kKind = "hall";
};
struct SweeperApi : Protocol<void(Sweep)> {
  static constexpr std::string_view kKind = "sweeper";
};

// On all nodes.
std::vector<int64_t> entered;
int swept = 0;

StatusOr<std::string> Admit(const Enter& enter) {
  if (enter.number < 0) return absl::PermissionDeniedError("no entry");
  entered.push_back(enter.number);
  return "guest " + std::to_string(enter.number);
}

struct Sweeper : Actor<SweeperApi> {
  Status On(const Sweep& sweep) {
    Status slept = SleepFor(sweep.takes_ms * 1ms);
    swept += slept.ok();
    return slept;
  }
};

struct Quoted {};
struct Door : Actor<DoorApi, void(Quoted)> {
  explicit Door(DoorApi::Arguments = {}) {}

  StatusOr<std::string> On(const Enter& enter, Context& context) {
    if (!open) return context.Stash();
    return Admit(enter);
  }
  void On(const Open&, Context& context) {
    open = true;
    context.UnstashAll();
  }
  void On(const Quote&, Context& context, Deferred<int> answer) {
    quote = std::move(answer);
    context.PipeTo(
               Self(), [] { return SleepFor(2s); }, [](const Status&) { return Quoted{}; })
        .IgnoreError();
  }
  void On(const Quoted&) { quote.Answer(7); }
  void On(const Delegate& work, Context& context) {
    const auto sweeper = context.Spawn<Sweeper>("sweeper").value();
    for (int i = 0; i < work.count; ++i) sweeper.Tell(Sweep{work.takes_ms});
  }
  Status On(const Hang&) { return SleepFor(1h); }

  bool open = false;
  Deferred<int> quote;
};

struct Hall : Grain<HallApi> {
  StatusOr<std::string> On(const Enter& enter) { return Admit(enter); }
  void On(const Sweep& sweep) { swept += SleepFor(sweep.takes_ms * 1ms).ok(); }
  void On(const Quote&, Deferred<int> answer) {
    quote = std::move(answer);
    After(2s, Open{});
  }
  void On(const Open&) { quote.Answer(7); }

  Deferred<int> quote;
};

// Node 0 hosts nothing.
class MovedWorkTest : public ::testing::Test {
 protected:
  MovedWorkTest() {
    entered.clear();
    swept = 0;
  }

  static void Configure(int node, ClusterNodeOptions& options) {
    if (node == 0) return;
    options.kinds = {NamedKindOf<Door>({.actor = {.options = {.stash_capacity = 10}}}),
                     KindOf<Hall>()};
  }
  int HostOfDoor() { return cluster_.NodeOf({"quern.named.door", "front"}).value(); }
  // Stops a node that has nothing to wait for.
  void StopQuickly(int node) {
    const Time began = cluster_.clock().Now();
    EXPECT_THAT(cluster_.Stop(node), IsOk());
    EXPECT_LT(cluster_.clock().Now() - began, 4s);
  }

  TestCluster cluster_{{.nodes = 4, .configure = Configure}};
  const Ref<DoorApi> door_ = SpawnNamed<DoorApi>(cluster_.system(0), "front", {}).value();
};

TEST_F(MovedWorkTest, StashedAsksGetTheirRepliesInOrderAfterTwoMoves) {
  door_.Tell(Enter{1});
  auto second = door_.AskAsync(Enter{2}, 5min);
  auto refused = door_.AskAsync(Enter{-1}, 5min);
  door_.Tell(Enter{3});
  cluster_.RunFor(1s);

  StopQuickly(HostOfDoor());
  door_.Tell(Enter{4});
  cluster_.RunFor(40s);
  StopQuickly(HostOfDoor());
  cluster_.RunFor(40s);
  door_.Tell(Open{});

  EXPECT_EQ(second.Await().value_or("failed"), "guest 2");
  EXPECT_TRUE(absl::IsPermissionDenied(refused.Await().status()));
  cluster_.RunFor(1s);
  EXPECT_THAT(entered, ElementsAre(1, 2, 3, 4));
}

TEST_F(MovedWorkTest, AReplyArrivesWhenBothFormerHostsStopAfterTheMoves) {
  auto reply = door_.AskAsync(Enter{1}, 5min);
  cluster_.RunFor(1s);
  const int first = HostOfDoor();
  ASSERT_THAT(cluster_.Drain(first), IsOk());
  cluster_.RunFor(1s);

  StopQuickly(HostOfDoor());
  StopQuickly(first);
  door_.Tell(Open{});

  EXPECT_EQ(reply.Await().value_or("failed"), "guest 1");
}

TEST_F(MovedWorkTest, AnAskThatIsGivenUpAfterTheMoveIsNotHandled) {
  std::optional reply = door_.AskAsync(Enter{1}, 5min);
  cluster_.RunFor(1s);
  StopQuickly(HostOfDoor());

  reply.reset();
  cluster_.RunFor(1s);
  door_.Tell(Open{});
  cluster_.RunFor(1s);

  EXPECT_THAT(entered, ElementsAre());
}

TEST_F(MovedWorkTest, ACrashOfTheNewHostLeavesTheOutcomeUnknown) {
  auto reply = door_.AskAsync(Enter{1}, 2min);
  cluster_.RunFor(1s);
  StopQuickly(HostOfDoor());

  cluster_.Crash(HostOfDoor());

  EXPECT_TRUE(absl::IsDeadlineExceeded(reply.Await().status()));
}

TEST_F(MovedWorkTest, AnAskBehindTheBacklogOfAGrainGetsItsReply) {
  const auto hall = cluster_.system(0).Grain<HallApi>("main");
  ASSERT_THAT(hall.Ask(Enter{1}), IsOk());
  for (int i = 0; i < 600; ++i) hall.Tell(Sweep{100});
  auto reply = hall.AskAsync(Enter{2}, 5min);
  cluster_.RunFor(1s);

  StopQuickly(cluster_.NodeOf({"hall", "main"}).value());

  EXPECT_EQ(reply.Await().value_or("failed"), "guest 2");
  EXPECT_EQ(swept, 600);
}

TEST_F(MovedWorkTest, AStopAwaitsTheDeferredReplyOfAGrain) {
  auto quote = cluster_.system(0).Grain<HallApi>("main").AskAsync(Quote{}, 1min);
  cluster_.RunFor(100ms);

  StopQuickly(cluster_.NodeOf({"hall", "main"}).value());

  EXPECT_EQ(quote.Await().value_or(0), 7);
}

TEST_F(MovedWorkTest, AMoveAwaitsADeferredReplyAndTheMailOfAChild) {
  auto quote = door_.AskAsync(Quote{}, 1min);
  door_.Tell(Delegate{.count = 30, .takes_ms = 100});
  cluster_.RunFor(100ms);

  EXPECT_THAT(cluster_.Drain(HostOfDoor()), IsOk());

  EXPECT_EQ(quote.Await().value_or(0), 7);
  EXPECT_EQ(swept, 30);
}

TEST_F(MovedWorkTest, TheMailOfAChildThatCannotFinishFailsTheStop) {
  door_.Tell(Delegate{.count = 3, .takes_ms = 3'600'000});
  cluster_.RunFor(1s);

  EXPECT_THAT(cluster_.Stop(HostOfDoor()).message(), HasSubstr("has dropped 3 of"));
}

TEST_F(MovedWorkTest, TheCancelledTellOfANamedActorFailsTheStopAndTheRestMoves) {
  door_.Tell(Hang{});
  auto reply = door_.AskAsync(Enter{1}, 5min);
  cluster_.RunFor(1s);

  EXPECT_THAT(cluster_.Stop(HostOfDoor()).message(), HasSubstr("has dropped 1 of"));

  door_.Tell(Open{});
  EXPECT_EQ(reply.Await().value_or("failed"), "guest 1");
}

TEST_F(MovedWorkTest, TheStashOfAnActorThatCannotMoveFailsTheStop) {
  const auto local =
      cluster_.system(0).Spawn<Door>({.stash_capacity = 2}, "side", DoorApi::Arguments{}).value();
  local.Tell(Enter{1});
  local.Tell(Enter{2});
  cluster_.RunFor(1s);

  EXPECT_THAT(cluster_.Stop(0).message(), HasSubstr("has dropped 2 of"));
}

struct Pace {};
struct Pacer : Actor<Protocol<void(Pace)>> {
  Pacer(Ref<SweeperApi> its_sweeper, int* count)
      : sweeper(std::move(its_sweeper)), accepted(count) {}
  void On(const Pace&) { *accepted += sweeper.Tell(Sweep{}) == TellResult::kAccepted; }

  const Ref<SweeperApi> sweeper;
  int* const accepted;
  const TimerId timer = Every(20ms, Pace{});
};
struct SlowToStop : Actor<SweeperApi> {
  void On(const Sweep&) { ++swept; }
  void OnStop(Context& context) { context.Sleep(500ms).IgnoreError(); }
};

TEST(SlowLinkStopTest, TellsThatArriveAfterTheActorsHaveStoppedFailTheStop) {
  swept = 0;
  testing::TestCluster cluster({.nodes = 2, .datacenters = {"eu", "us"}});
  ASSERT_THAT(cluster.system(1).Spawn<SlowToStop>("sweeper"), IsOk());
  const auto sweeper = cluster.system(2).Find<SweeperApi>("//eu/node-1/sweeper").value();
  int accepted = 0;
  const auto pacer = cluster.system(2).Spawn<Pacer>("pacer", sweeper, &accepted).value();
  cluster.SetRoundTrip("eu", "us", 900ms);
  cluster.RunFor(2s);

  const Status stopped = cluster.Stop(1);
  ASSERT_THAT(pacer.StopAndWait(1s), IsOk());

  ASSERT_GT(accepted, swept);
  EXPECT_THAT(stopped.message(),
              HasSubstr("has dropped " + std::to_string(accepted - swept) + " of"));
}

TEST_F(MovedWorkTest, AStopAwaitsTheLastHandlerOfAnActor) {
  cluster_.system(0).Spawn<Sweeper>("sweeper").value().Tell(Sweep{3'000});

  EXPECT_THAT(cluster_.Stop(0), IsOk());

  EXPECT_EQ(swept, 1);
}

}  // namespace quern::moved_work
