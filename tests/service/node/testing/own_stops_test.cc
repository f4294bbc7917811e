// The stops that Quern itself decides finish or hand on the mail that an actor has accepted.

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/router.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::own_stops {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using testing::IsOk;

struct Job {
  Duration takes = 5ms;
};
struct Delegate {};  // a child does it, and reports
struct Done {};
struct Fetch {};  // a pipe of ten seconds does it
struct Held {};   // it waits in the stash until Open
struct Open {};
struct Spin {};
struct Hire {};
struct WorkerApi : Protocol<void(Job), void(Delegate), void(Done), void(Fetch), void(Held),
                            void(Open), void(Spin), std::string(Hire)> {};

struct Tally {
  int done = 0;
  int stopped = 0;
};

struct Worker : Actor<WorkerApi> {
  explicit Worker(Tally* its) : tally(its) {}

  Status On(const Job& job, Context& context) {
    Status slept = context.Sleep(job.takes);
    tally->done += slept.ok();
    return slept;
  }
  void On(const Delegate&, Context& context) {
    if (!boss) return (void)Child(context).Tell(Delegate{});
    if (context.Sleep(100ms).ok()) boss->Tell(Done{});
  }
  void On(const Done&) { ++tally->done; }
  Status On(const Fetch&, Context& context) {
    return context.PipeTo(
        Self(), [] { return SleepFor(10s); }, [](const Status&) { return Done{}; },
        {.timeout = 1min});
  }
  Status On(const Held&, Context& context) {
    if (!open) return context.Stash();
    ++tally->done;
    return absl::OkStatus();
  }
  void On(const Open&, Context& context) {
    open = true;
    context.UnstashAll();
  }
  void On(const Spin&) { Self().Tell(Spin{}); }
  std::string On(const Hire&, Context& context) { return Child(context).path(); }
  void OnStop(Context&) { ++tally->stopped; }

  Worker(Tally* its, Ref<WorkerApi> its_boss) : tally(its), boss(std::move(its_boss)) {}
  const Ref<WorkerApi>& Child(Context& context) {
    if (child) return *child;
    child = context.Spawn<Worker>({.stash_capacity = 1}, "child", tally, Ref<WorkerApi>(Self()))
                .value();
    return *child;
  }

  Tally* tally;
  std::optional<Ref<WorkerApi>> boss;
  std::optional<Ref<WorkerApi>> child;
  bool open = false;
};

class OwnStopsTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  Ref<WorkerApi> Spawn(const SpawnOptions& options) {
    return system_.Spawn<Worker>(options, "worker", &tally_).value();
  }
  template <typename M>
  static int Send(const Ref<WorkerApi>& to, int count, const M& message) {
    int accepted = 0;
    for (int i = 0; i < count; ++i) accepted += to.Tell(message) == TellResult::kAccepted;
    return accepted;
  }

  Tally tally_;
  testing::StepSystem system_{{.seed = GetParam()}};
};

INSTANTIATE_TEST_SUITE_P(Seeds, OwnStopsTest, ::testing::Values(1, 2, 3));

TEST_P(OwnStopsTest, ASpentActorRefusesNewMailAndHandlesTheRest) {
  const auto worker = Spawn({.passivate_after_messages = 50});
  ASSERT_EQ(Send(worker, 200, Job{}), 200);

  system_.RunFor(500ms);
  EXPECT_EQ(worker.Tell(Job{}), TellResult::kStopped);
  EXPECT_TRUE(absl::IsUnavailable(worker.Ask(Job{})));
  system_.RunFor(1s);

  EXPECT_EQ(tally_.done, 200);
  EXPECT_EQ(tally_.stopped, 1);
}

TEST_P(OwnStopsTest, AnExplicitStopStillOvertakesTheMailbox) {
  const auto worker = Spawn({.passivate_after_messages = 5});
  Send(worker, 200, Job{});
  system_.RunFor(52ms);

  worker.Stop();
  system_.RunUntilIdle();

  EXPECT_EQ(tally_.done, 10);
  EXPECT_EQ(tally_.stopped, 1);
}

TEST_P(OwnStopsTest, ASpentActorAwaitsItsChildAndItsPipe) {
  const auto worker = Spawn({.passivate_after_messages = 1});
  Send(worker, 200, Delegate{});
  worker.Tell(Fetch{});

  system_.RunFor(25s);

  EXPECT_EQ(tally_.done, 201);
  EXPECT_EQ(tally_.stopped, 2);
}

TEST_P(OwnStopsTest, ASpentActorStaysUntilItsStashIsReleased) {
  const auto worker = Spawn({.passivate_after_messages = 1, .stash_capacity = 5});
  Send(worker, 3, Held{});
  system_.RunFor(1h);

  EXPECT_EQ(worker.Tell(Open{}), TellResult::kAccepted);
  system_.RunFor(200ms);

  EXPECT_EQ(tally_.done, 3);
  EXPECT_EQ(tally_.stopped, 1);
}

TEST_P(OwnStopsTest, AMessageThatIsStashedDuringAPassivationCallsItOff) {
  const auto worker = Spawn({.passivate_after_messages = 1, .stash_capacity = 5});
  Send(worker, 2, Job{});
  worker.Tell(Held{});
  system_.RunFor(1h);

  EXPECT_EQ(worker.Tell(Open{}), TellResult::kAccepted);
  system_.RunFor(200ms);

  EXPECT_EQ(tally_.done, 3);
  EXPECT_EQ(tally_.stopped, 1);
}

TEST_P(OwnStopsTest, TheStashOfAChildKeepsItsSpentParent) {
  const auto boss = Spawn({.passivate_after = 1min, .passivate_after_messages = 2});
  const auto child = system_.Find<WorkerApi>(boss.Ask(Hire{}).value()).value();
  child.Tell(Job{.takes = 1s});
  child.Tell(Held{});
  boss.Tell(Job{});
  system_.RunFor(1h);

  EXPECT_EQ(child.Tell(Open{}), TellResult::kAccepted);
  system_.RunFor(2min);

  EXPECT_EQ(tally_.done, 3);
  EXPECT_EQ(tally_.stopped, 2);
}

TEST_P(OwnStopsTest, AnActorThatKeepsTellingItselfStops) {
  Spawn({.passivate_after_messages = 10}).Tell(Spin{});

  system_.RunFor(1s);

  EXPECT_EQ(tally_.stopped, 1);
}

TEST_P(OwnStopsTest, AParentWithABusyChildIsNotIdle) {
  const auto boss = Spawn({.passivate_after = 200ms});
  const auto child = system_.Find<WorkerApi>(boss.Ask(Hire{}).value()).value();
  Send(child, 200, Job{});

  system_.RunFor(900ms);
  EXPECT_EQ(boss.Tell(Job{}), TellResult::kAccepted);
  system_.RunFor(1s);

  EXPECT_EQ(tally_.done, 201);
  EXPECT_EQ(tally_.stopped, 2);
}

TEST_P(OwnStopsTest, AShrinkingRouterLosesNoMessage) {
  const auto router = system_.SpawnRouter<Worker>("pool", {.size = 4}, &tally_).value();
  Send(router, 200, Job{});
  Send(router, 4, Fetch{});

  ASSERT_THAT(router.Resize(-2), IsOk());
  EXPECT_EQ(Send(router, 20, Job{}), 20);
  system_.RunFor(11s);

  EXPECT_EQ(tally_.done, 224);
  EXPECT_EQ(tally_.stopped, 2);
}

TEST_P(OwnStopsTest, TheStashOfARemovedRouteeGoesBackToTheRouter) {
  const auto router =
      system_.SpawnRouter<Worker>("pool", {.size = 2, .routee = {.stash_capacity = 10}}, &tally_)
          .value();
  Send(router, 6, Held{});

  ASSERT_THAT(router.Resize(-1), IsOk());
  system_.RunFor(4s);
  router.Tell(Open{});
  system_.RunUntilIdle();

  EXPECT_EQ(tally_.done, 6);
  EXPECT_EQ(tally_.stopped, 1);
}

TEST_P(OwnStopsTest, ARemovedRouteeAwaitsTheStashOfItsChildForFiveMinutes) {
  const auto router = system_.SpawnRouter<Worker>("pool", {.size = 3}, &tally_).value();
  std::vector<Ref<WorkerApi>> children;
  for (int i = 0; i < 3; ++i) {
    children.push_back(system_.Find<WorkerApi>(router.Ask(Hire{}).value()).value());
    children.back().Tell(Held{});
  }

  ASSERT_THAT(router.Resize(-2), IsOk());
  system_.RunFor(4min);
  EXPECT_EQ(children[1].Tell(Open{}), TellResult::kAccepted);
  system_.RunFor(10s);
  EXPECT_EQ(tally_.done, 1);
  EXPECT_EQ(tally_.stopped, 2);

  system_.RunFor(1min);
  EXPECT_EQ(tally_.stopped, 4);
}

TEST_P(OwnStopsTest, ASpentRouteeRestartsAndKeepsItsMailbox) {
  const auto router =
      system_
          .SpawnRouter<Worker>("pool", {.size = 2, .routee = {.passivate_after_messages = 20}},
                               &tally_)
          .value();
  Send(router.Routees().front(), 100, Job{});
  system_.RunFor(200ms);

  EXPECT_EQ(Send(router, 10, Job{}), 10);
  system_.RunFor(1s);

  EXPECT_EQ(tally_.done, 110);
  EXPECT_EQ(tally_.stopped, 5);
  EXPECT_EQ(router.Routees().size(), 2);
}

TEST_P(OwnStopsTest, AnIdleRouteeRestartsOnceAndItsPoolKeepsWorking) {
  const auto router =
      system_.SpawnRouter<Worker>("pool", {.size = 2, .routee = {.passivate_after = 1s}}, &tally_)
          .value();

  for (int round = 1; round <= 3; ++round) {
    EXPECT_EQ(Send(router, 2, Job{}), 2);
    system_.RunFor(1min);

    EXPECT_EQ(tally_.done, 2 * round);
    EXPECT_EQ(tally_.stopped, 2 * round);
  }
}

TEST_P(OwnStopsTest, ASpentRouteeKeepsItsObjectWhileItHasAStashOrABusyChild) {
  const auto router =
      system_
          .SpawnRouter<Worker>(
              "pool", {.size = 1, .routee = {.passivate_after_messages = 1, .stash_capacity = 1}},
              &tally_)
          .value();
  router.Tell(Held{});
  system_.RunFor(1min);
  EXPECT_EQ(tally_.stopped, 0);

  router.Tell(Delegate{});
  router.Tell(Open{});
  system_.RunFor(1min);

  EXPECT_EQ(tally_.done, 2);
}

struct Flood {};
struct SenderApi : Protocol<void(Flood)> {};
// Its tells would be held back as a chain until its handler ends.
struct Sender : Actor<SenderApi> {
  Sender(Ref<WorkerApi> to, int* count) : worker(std::move(to)), accepted(count) {}
  void On(const Flood&, Context& context) {
    if (!context.Sleep(1s).ok()) return;
    for (int i = 0; i < 5; ++i) *accepted += worker.Tell(Done{}) == TellResult::kAccepted;
  }
  Ref<WorkerApi> worker;
  int* accepted;
};

TEST(OwnStopsRaceTest, ATellThatMeetsAPassivationOrAnEvictionIsRefusedOrHandled) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    const bool evicts = seed % 2 == 0;
    Tally tally;
    int accepted = 0;
    testing::StepSystem system({.seed = seed, .system = {.eviction = {.limit = evicts ? 1u : 0u}}});
    const auto worker =
        system.Spawn<Worker>({.passivate_after = evicts ? 0s : 1s}, "worker", &tally).value();
    system.Spawn<Sender>("sender", worker, &accepted).value().Tell(Flood{});

    system.RunFor(5s);

    ASSERT_EQ(tally.done, accepted);
  }
}

TEST_P(OwnStopsTest, ARequestedStopOfTheSystemFinishesTheMailboxes) {
  Send(Spawn({}), 200, Job{});

  system_.RequestStop();

  EXPECT_THAT(system_.RunUntilSignal(), IsOk());
  EXPECT_EQ(tally_.done, 200);
}

TEST_P(OwnStopsTest, ARequestedStopOfTheSystemCountsWhatItDrops) {
  const auto worker = Spawn({.passivate_after_messages = 1, .stash_capacity = 1});
  worker.Tell(Held{});
  Send(worker, 3, Job{.takes = 1h});

  system_.RequestStop();

  EXPECT_THAT(system_.RunUntilSignal().message(), HasSubstr("has dropped at least 4 of"));
  EXPECT_EQ(system_.dead_letters(), 4u);
}

}  // namespace quern::own_stops
