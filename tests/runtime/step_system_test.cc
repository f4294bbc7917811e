#include "quern/testing/step_system.h"

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "collecting_logger.h"
#include "quern/quern.h"
#include "quern/runtime/future.h"
#include "scheduler/outside_board.h"

namespace quern::step_system_test {
namespace {

using testing::StepSystem;
using namespace std::chrono_literals;

struct Say {
  std::string text;
};
struct Said {};
struct BoardApi : Protocol<void(Say), std::string(Said)> {};
struct Board : Actor<BoardApi> {
  void On(const Say& m) { text_ += m.text; }
  std::string On(const Said&) { return text_; }
  std::string text_;
};

struct Wait {
  Duration how_long;
};
struct Relay {
  Ref<BoardApi> board;
};
struct WorkerApi : Protocol<std::string(Wait), void(Relay), std::string(Said)> {};
struct Sleeper : Actor<WorkerApi> {
  explicit Sleeper(std::string name) : name_(std::move(name)) {}
  std::string On(const Wait& m, Context& context) {
    return context.Sleep(m.how_long).ok() ? name_ : "stopped";
  }
  void On(const Relay& m) { m.board.Tell(Say{name_}); }
  std::string On(const Said&) { return name_; }
  std::string name_;
};

std::string OrderOf(uint64_t seed) {
  StepSystem system({.seed = seed});
  auto board = system.Spawn<Board>("board").value();
  for (const char* name : {"a", "b", "c", "d"}) {
    system.Spawn<Sleeper>(name, name).value().Tell(Relay{board});
  }
  system.RunUntilIdle();
  return board.Ask(Said{}).value();
}

TEST(StepSystemTest, ASeedDeterminesTheOrder) {
  std::set<std::string> orders;
  for (uint64_t seed = 1; seed <= 500; ++seed) orders.insert(OrderOf(seed));

  EXPECT_EQ(OrderOf(7), OrderOf(7));
  EXPECT_EQ(orders.size(), 24u) << "of 4! orders";
}

TEST(StepSystemTest, NothingRunsWithoutAStep) {
  StepSystem system;
  auto board = system.Spawn<Board>("board").value();
  system.RunUntilIdle();
  board.Tell(Say{"x"});

  EXPECT_TRUE(system.Step());
  EXPECT_GT(system.RunUntilIdle(), 0u);
  EXPECT_FALSE(system.Step());
}

TEST(StepSystemTest, AnAskOfTheTestMovesTheClockWhenNothingCanRun) {
  StepSystem system;
  auto sleeper = system.Spawn<Sleeper>("sleeper", "s").value();
  const Time before = system.clock().Now();

  EXPECT_EQ(sleeper.Ask(Wait{300ms}, 1s).value(), "s");
  EXPECT_EQ(system.clock().Now() - before, 300ms);
}

TEST(StepSystemTest, AnUnansweredAskTimesOutAndParkedNamesTheActor) {
  StepSystem system;
  auto sleeper = system.Spawn<Sleeper>("sleeper", "s").value();

  EXPECT_EQ(sleeper.Ask(Wait{1h}, 1s).status().code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_NE(system.Parked().find("/sleeper is parked in its handler of"), std::string::npos)
      << system.Parked();
  EXPECT_NE(system.Parked().find("Wait"), std::string::npos);
}

struct Forever {};
struct StuckApi : Protocol<void(Forever)> {};
struct Stuck : Actor<StuckApi> {
  void On(const Forever&) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    FiberMutexLock first(mutex_);
    FiberMutexLock second(mutex_);  // never returns
  }
  FiberMutex mutex_;
};

TEST(StepSystemDeathTest, AWaitThatNothingCanEndPrintsTheParkedActors) {
  ::testing::GTEST_FLAG(death_test_style) = "threadsafe";
  EXPECT_DEATH(
      {
        StepSystem system({.seed = 5});
        system.Spawn<Stuck>("stuck").value().Tell(Forever{});
        system.RunUntilIdle();
        system.Stop();
      },
      "nothing can move.*seed=5.*/stuck is parked in its handler of .*Forever");
}

TEST(StepSystemTest, TimersTickDuringRunFor) {
  StepSystem system;
  auto board = system.Spawn<Board>("board").value();
  struct Ticker : Actor<BoardApi> {
    explicit Ticker(Ref<BoardApi> board) : board_(std::move(board)) {}
    void OnStart() { Every(10ms, Say{"t"}); }
    void On(const Say& m) { board_.Tell(m); }
    std::string On(const Said&) { return ""; }
    Ref<BoardApi> board_;
  };
  (void)system.Spawn<Ticker>("ticker", board).value();
  system.RunUntilIdle();

  EXPECT_EQ(board.Ask(Said{}).value(), "");
  system.RunFor(35ms);
  EXPECT_EQ(board.Ask(Said{}).value(), "ttt");
}

struct Fail {};
struct FragileApi : Protocol<void(Fail), int(Said)> {};
struct Fragile : Actor<FragileApi> {
  void On(const Fail&) { throw std::runtime_error("broken"); }
  int On(const Said&) { return 1; }
};

TEST(StepSystemTest, AnAskWithoutADeadlineEndsBesideATimerThatRepeats) {
  struct Mute : Actor<FragileApi> {
    void OnStart() { Every(10s, Fail{}); }
    void On(const Fail&) {}
    int On(const Said&, Context& context) { return context.Stash().ok() ? 0 : -1; }
  };
  StepSystem system({.workers = 1});  // the clock moves a million times
  const auto mute = system.Spawn<Mute>({.stash_capacity = 1}, "mute").value();

  EXPECT_TRUE(absl::IsDeadlineExceeded(mute.Ask(Said{}, Duration::max()).status()));
}

TEST(StepSystemTest, AnActorCanRestartAndStop) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    StepSystem system({.seed = seed});
    auto fragile = system.Spawn<Fragile>("fragile").value();
    fragile.Tell(Fail{});
    EXPECT_EQ(fragile.Ask(Said{}).value(), 1);  // after the pause of the restart
    fragile.Stop();
    system.RunUntilIdle();
    EXPECT_EQ(fragile.Tell(Fail{}), TellResult::kStopped);
  }
}

TEST(StepSystemTest, AThreadCanRunSeveralSystemsOneAfterAnother) {
  for (int i = 0; i < 3; ++i) {
    StepSystem system;
    EXPECT_EQ(system.Spawn<Board>("b").value().Ask(Said{}).value(), "");
  }
  System real({.name = "real", .workers = 1});
  EXPECT_EQ(real.Spawn<Board>("b").value().Ask(Said{}).value(), "");
}

// --- Work on other threads -----------------------------------------------------------------------

struct Work {
  std::function<std::string()> what;
};
struct OutsideApi : Protocol<std::string(Work), void(Wait)> {};
struct Offloader : Actor<OutsideApi, void(Said)> {
  StatusOr<std::string> On(const Work& m) { return Offload(m.what); }
  void On(const Wait& m) { After(m.how_long, Said{}); }
  void On(const Said&) {}
};

class StepSystemOutsideTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  CollectingLogger logger_;
  StepSystem system_{{.seed = GetParam(), .system = {.logger = &logger_}}};
  Ref<OutsideApi> offloader_ = system_.Spawn<Offloader>("offloader").value();
  Ref<BoardApi> board_ = system_.Spawn<Board>("board").value();
};

TEST_P(StepSystemOutsideTest, TheClockStandsStillWhileAnOffloadedFunctionRuns) {
  const Time before = system_.clock().Now();
  offloader_.Tell(Wait{1ms});  // the clock could advance to this timer
  std::string name = "a thread";

  const auto answer = offloader_.Ask(Work{[&] {
    for (int i = 0; i < 1000; ++i) std::this_thread::yield();
    return name;
  }});

  EXPECT_EQ(answer.value(), "a thread");
  EXPECT_EQ(system_.clock().Now(), before);
}

TEST_P(StepSystemOutsideTest, RunUntilIdleWaitsForOffloadedFunctions) {
  offloader_.Tell(Work{[this] {
    board_.Tell(Say{"done"});
    return std::string();
  }});

  system_.RunUntilIdle();

  EXPECT_FALSE(system_.Step());
  EXPECT_EQ(system_.Parked(), "");
  EXPECT_EQ(board_.Ask(Said{}).value(), "done");
}

TEST_P(StepSystemOutsideTest, AnAskFromAnOffloadedFunctionCanTimeOut) {
  auto sleeper = system_.Spawn<Sleeper>("sleeper", "s").value();
  const Time before = system_.clock().Now();

  const auto answered = offloader_.Ask(Work{[&] { return sleeper.Ask(Wait{2s}).value(); }});
  const auto late =
      offloader_.Ask(Work{[&] { return sleeper.Ask(Wait{1h}, 3s).status().ToString(); }}, 1min);

  EXPECT_EQ(answered.value(), "s");
  EXPECT_TRUE(late.value().starts_with("DEADLINE_EXCEEDED")) << late.value();
  EXPECT_EQ(system_.clock().Now(), before + 5s);
}

TEST_P(StepSystemOutsideTest, AnOffloadedFunctionMayWaitForAFuture) {
  const auto said = offloader_.Ask(Work{[&] { return AskFuture(board_, Said{}).get().value(); }});

  EXPECT_EQ(said.value(), "");
}

struct Fetch {};
struct ClientApi : Protocol<int(Fetch)> {};
struct Client : Actor<ClientApi> {
  void On(const Fetch&, Deferred<int> reply) {
    thread_ = std::jthread([work = OutsideWork(), reply = std::move(reply)]() mutable {
      for (int i = 0; i < 1000; ++i) std::this_thread::yield();
      reply.Answer(7);
    });
  }
  std::jthread thread_;
};

TEST_P(StepSystemOutsideTest, AnAskWaitsForAThreadThatHoldsOutsideWork) {
  auto client = system_.Spawn<Client>("client").value();

  EXPECT_EQ(client.Ask(Fetch{}).value(), 7);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StepSystemOutsideTest, ::testing::Range<uint64_t>(1, 21));

TEST(StepSystemTest, TheSameSeedGivesTheSameRunWithWorkOnOtherThreads) {
  const auto steps = [](uint64_t seed) {
    StepSystem system({.seed = seed});
    auto offloader = system.Spawn<Offloader>("o").value();
    for (int i = 0; i < 5; ++i) offloader.Tell(Work{[] { return std::string("x"); }});
    EXPECT_TRUE(offloader.Ask(Work{[] { return std::string("x"); }}).ok());
    return system.steps();
  };

  for (uint64_t seed = 1; seed <= 20; ++seed) EXPECT_EQ(steps(seed), steps(seed));
}

TEST(OutsideBoardTest, WorkThatDoesNotEndIsIgnoredUntilResume) {
  const auto board = std::make_shared<internal::OutsideBoard>(/*patience=*/3ms);
  const std::shared_ptr<internal::OutsideTask> task = board->Begin();
  EXPECT_TRUE(board->Settle(Time()));

  while (board->AwaitChange()) {
  }

  EXPECT_FALSE(board->Settle(Time()));
  board->Resume();
  EXPECT_TRUE(board->Settle(Time()));
}

}  // namespace
}  // namespace quern::step_system_test
