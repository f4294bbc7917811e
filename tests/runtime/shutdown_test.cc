#include "quern/runtime/shutdown.h"
#include "posix_semaphore.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <absl/strings/str_cat.h>

#include "collecting_logger.h"
#include "quern/quern.h"
#include "quern/testing/fake_clock.h"

namespace quern::shutdown_test {
namespace {

using ::testing::ElementsAre;
using testing::FakeClock;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using namespace std::chrono_literals;

struct Ping {};
struct Hold {
  PosixSemaphore* reached;
  PosixSemaphore* open;
};
// Runs a function in the handler.
struct Call {
  std::function<Status()> body;
};
struct RequestStop {};
struct EchoApi : Protocol<int(Ping), void(Hold), void(Call), void(RequestStop)> {};
struct Echo : Actor<EchoApi> {
  int On(const Ping&) { return 1; }
  Status On(const Call& m) { return m.body(); }
  void On(const RequestStop&, Context& context) { context.RequestSystemStop(); }
  void On(const Hold& m) {
    m.reached->release();
    m.open->acquire();
  }
};

class ShutdownTest : public ::testing::Test {
 protected:
  Shutdown::Hook Record(std::string what, Status result = absl::OkStatus()) {
    return [this, what, result] {
      events_.push_back(what);
      return result;
    };
  }
  void On(ShutdownPhase phase, std::string name, Shutdown::Hook hook, HookPolicy policy = {}) {
    ASSERT_TRUE(system_->shutdown().On(phase, name, std::move(hook), policy).ok());
  }

  std::vector<std::string> events_;
  FakeClock clock_;
  CollectingLogger logger_;
  std::unique_ptr<System> system_ =
      System::Start({.name = "test", .workers = 1, .clock = &clock_, .logger = &logger_}).value();
};

constexpr auto kBeforeStop = ShutdownPhase::kBeforeStop;
constexpr auto kBeforeActorsStop = ShutdownPhase::kBeforeActorsStop;
constexpr auto kAfterActorsStop = ShutdownPhase::kAfterActorsStop;

TEST_F(ShutdownTest, PhasesAndTheirHooksRunInOrder) {
  On(kAfterActorsStop, "c", Record("after"));
  On(kBeforeStop, "a", Record("before 1"));
  On(kBeforeActorsStop, "b", Record("actors"));
  On(kBeforeStop, "a", Record("before 2"));

  EXPECT_TRUE(system_->StopWithin(1h).ok());

  EXPECT_THAT(events_, ElementsAre("before 1", "before 2", "actors", "after"));
}

TEST_F(ShutdownTest, ActorsAnswerUntilTheyStop) {
  auto echo = system_->Spawn<Echo>("echo").value();
  const auto ask = [&] {
    events_.push_back(echo.Ask(Ping{}).ok() ? "answered" : "gone");
    return absl::OkStatus();
  };
  On(kBeforeStop, "a", [&] {
    events_.push_back(system_->Spawn<Echo>("late").ok() ? "spawned" : "refused");
    return ask();
  });
  On(kBeforeActorsStop, "b", ask);
  On(kAfterActorsStop, "c", ask);

  EXPECT_TRUE(system_->StopWithin(1h).ok());

  EXPECT_THAT(events_, ElementsAre("spawned", "answered", "answered", "gone"));
}

TEST_F(ShutdownTest, AFailedHookSkipsTheOtherHooksButNotTheStop) {
  auto echo = system_->Spawn<Echo>("echo").value();
  On(kBeforeStop, "bad", Record("bad", absl::DataLossError("lost")));
  On(kBeforeStop, "next", Record("next"));
  On(kAfterActorsStop, "last", Record("last"));

  const Status status = system_->StopWithin(kStopTimeoutDefault);

  EXPECT_EQ(status, absl::DataLossError("shutdown hook bad: lost"));
  EXPECT_THAT(events_, ElementsAre("bad"));
  EXPECT_EQ(echo.Tell(Ping{}), TellResult::kStopped);
  EXPECT_EQ(system_->StopWithin(1h), status);
}

TEST_F(ShutdownTest, SkippedFailuresAreReturnedTogether) {
  On(kBeforeStop, "a", Record("a", absl::DataLossError("x")), {.on_failure = HookFailure::kSkip});
  On(kBeforeStop, "b", Record("b", absl::InternalError("y")), {.on_failure = HookFailure::kSkip});
  On(kAfterActorsStop, "c", Record("c"));

  EXPECT_EQ(system_->StopWithin(1h), absl::DataLossError("shutdown hook a: x; shutdown hook b: y"));
  EXPECT_THAT(events_, ElementsAre("a", "b", "c"));
}

TEST_F(ShutdownTest, AFailedHookIsRetriedAfterItsInterval) {
  int tries = 0;
  On(kBeforeStop, "a",
     [&] {
       events_.push_back(absl::StrCat("at ", clock_.Now().time_since_epoch() / 1s));
       return ++tries < 3 ? absl::UnavailableError("later") : absl::OkStatus();
     },
     {.retries = 5, .retry_every = 1s});
  Status status;
  std::thread stopper([&] { status = system_->StopWithin(Duration::max()); });
  while (system_->Spawn<Echo>("x").ok() || !absl::IsUnavailable(system_->Spawn<Echo>("x").status()))
    clock_.AdvanceBy(1s);
  stopper.join();

  EXPECT_TRUE(status.ok());
  EXPECT_EQ(events_.size(), 3u);
}

TEST_F(ShutdownTest, AHookFailsAfterItsLastRetry) {
  int tries = 0;
  On(kBeforeStop, "a",
     [&] {
       ++tries;
       return absl::UnavailableError("later");
     },
     {.retries = 2, .retry_every = 0s});

  EXPECT_TRUE(absl::IsUnavailable(system_->StopWithin(1h)));
  EXPECT_EQ(tries, 3);
}

TEST_F(ShutdownTest, AnExceptionInAHookIsReturnedAsAnError) {
  On(kBeforeStop, "a", []() -> Status { throw std::runtime_error("boom"); });

  EXPECT_EQ(system_->StopWithin(1h), absl::UnknownError("shutdown hook a: a threw: boom"));
}

TEST_F(ShutdownTest, InvalidHooksAreRefused) {
  Shutdown& shutdown = system_->shutdown();

  EXPECT_TRUE(absl::IsInvalidArgument(shutdown.On(kBeforeStop, "", Record("x"))));
  EXPECT_TRUE(absl::IsInvalidArgument(shutdown.On(kBeforeStop, "a", nullptr)));
  EXPECT_TRUE(absl::IsInvalidArgument(shutdown.On(kBeforeStop, "a", Record("x"), {.retries = -1})));
  for (size_t i = 0; i < kShutdownHooksMax; ++i) On(kBeforeStop, "a", Record("x"));
  EXPECT_TRUE(absl::IsResourceExhausted(shutdown.On(kBeforeStop, "a", Record("x"))));
  EXPECT_TRUE(system_->StopWithin(1h).ok());
  EXPECT_TRUE(absl::IsUnavailable(shutdown.On(kBeforeStop, "a", Record("x"))));
}

TEST_F(ShutdownTest, AStopThatTimesOutNamesTheRunningActorAndCanContinue) {
  auto echo = system_->Spawn<Echo>("holder").value();
  PosixSemaphore reached{0};
  PosixSemaphore open{0};
  echo.Tell(Hold{&reached, &open});
  reached.acquire();
  Status status;
  PosixSemaphore done{0};
  std::thread stopper([&] {
    status = system_->StopWithin(kStopTimeoutDefault);
    done.release();
  });
  while (!done.try_acquire()) clock_.AdvanceBy(kStopTimeoutDefault);
  stopper.join();

  EXPECT_TRUE(absl::IsDeadlineExceeded(status));
  EXPECT_THAT(std::string(status.message()), HasSubstr("/holder"));

  open.release();
  EXPECT_TRUE(system_->StopWithin(1h).ok());
}

TEST_F(ShutdownTest, StopInAHandlerOnlyRequestsTheStop) {
  auto echo = system_->Spawn<Echo>("echo").value();

  EXPECT_TRUE(echo.Ask(Call{[&] {
                    system_->Stop();
                    return absl::OkStatus();
                  }})
                  .ok());

  EXPECT_EQ(logger_.Count("Stop() was called in a handler of /echo"), 1u);
  EXPECT_EQ(logger_.Count("call RequestStop() instead"), 1u);
  EXPECT_TRUE(system_->WaitUntilStopping().ok());
  EXPECT_TRUE(echo.Ask(Ping{}).ok());
}

TEST_F(ShutdownTest, AHandlerOrHookCannotWaitForTheStop) {
  auto echo = system_->Spawn<Echo>("echo").value();
  const auto stop = [&] { return system_->StopWithin(1h); };
  const auto offloaded = [&] { return Offload(stop); };
  Status in_hook;
  On(kBeforeStop, "a", [&] {
    in_hook = stop();
    system_->Stop();
    return absl::OkStatus();
  });

  const Status in_handler = echo.Ask(Call{stop});

  EXPECT_TRUE(absl::IsFailedPrecondition(in_handler));
  EXPECT_THAT(std::string(in_handler.message()), HasSubstr("RequestStop()"));
  EXPECT_TRUE(absl::IsFailedPrecondition(echo.Ask(Call{offloaded})));
  EXPECT_TRUE(
      absl::IsFailedPrecondition(echo.Ask(Call{[&] { return system_->WaitUntilStopping(); }})));
  EXPECT_TRUE(
      absl::IsFailedPrecondition(echo.Ask(Call{[&] { return system_->RunUntilSignal(); }})));
  EXPECT_TRUE(system_->StopWithin(1h).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(in_hook));
}

TEST_F(ShutdownTest, DestroyingTheSystemInAHandlerEndsTheProgramWithAdvice) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_DEATH(
      {
        auto system = std::make_unique<System>("own");
        auto echo = system->Spawn<Echo>("echo").value();
        (void)echo.Ask(Call{[&] {
          system.reset();
          return absl::OkStatus();
        }});
      },
      "destructor of System was called in a handler of /echo.*call RequestStop.. instead");
}

TEST_F(ShutdownTest, UnhandledMessagesAreCountedInOneLogEntry) {
  auto echo = system_->Spawn<Echo>("echo").value();
  PosixSemaphore reached{0};
  PosixSemaphore open{0};
  echo.Tell(Hold{&reached, &open});
  reached.acquire();
  for (int i = 0; i < 5; ++i) echo.Tell(Ping{});
  On(kBeforeActorsStop, "a", [&] {
    echo.Stop();
    open.release();
    return absl::OkStatus();
  });

  EXPECT_TRUE(system_->StopWithin(1h).ok());

  EXPECT_EQ(logger_.Count("before all messages were handled messages=5"), 1u);
}

struct BoardApi : Protocol<void(std::string)> {
  static constexpr std::string_view kKind = "board";
};
struct Board : Grain<BoardApi> {
  explicit Board(std::atomic<int>* notes) : notes_(notes) {}
  void On(const std::string&) { ++*notes_; }
  std::atomic<int>* notes_;
};

TEST_F(ShutdownTest, UnhandledMessagesToGrainsAreCountedToo) {
  std::atomic<int> notes{0};
  ASSERT_TRUE(system_->Host<Board>({}, &notes).ok());
  const Ref<BoardApi> board = system_->Grain<BoardApi>("all");
  On(kBeforeActorsStop, "a", [&] {
    for (int i = 0; i < 5; ++i) board.Tell(std::string("too late"));
    return absl::OkStatus();
  });

  EXPECT_TRUE(system_->StopWithin(1h).ok());

  EXPECT_EQ(notes, 0);
  EXPECT_EQ(system_->dead_letters(DeadLetterReason::kSystemStopping), 5u);
  EXPECT_EQ(logger_.Count("before all messages were handled messages=5"), 1u);
}

// A program that sends messages to grains and ends at once.
TEST_F(ShutdownTest, AMessageToAGrainIsHandledOrCounted) {
  constexpr int kNotes = 100;
  std::atomic<int> notes{0};
  ASSERT_TRUE(system_->Host<Board>({}, &notes).ok());
  for (int i = 0; i < kNotes; ++i) {
    system_->Grain<BoardApi>(absl::StrCat(i)).Tell(std::string("last words"));
  }

  EXPECT_TRUE(system_->StopWithin(1h).ok());

  const auto lost = static_cast<int>(system_->dead_letters(DeadLetterReason::kSystemStopping));
  EXPECT_EQ(notes + lost, kNotes);
  EXPECT_EQ(logger_.Count("before all messages were handled"), lost == 0 ? 0u : 1u);
}

struct PlayerApi : Protocol<void(std::string)> {
  static constexpr std::string_view kKind = "player";
};
struct Player : Grain<PlayerApi> {
  explicit Player(Ref<BoardApi> board) : board_(std::move(board)) {}
  void On(const std::string&) {}
  void OnDeactivate(const Status&) override {
    (void)Offload([this] {
      board_.Tell(std::string("left"));
      return board_.Ask(std::string("left"));
    });
  }
  Ref<BoardApi> board_;
};

TEST_F(ShutdownTest, AFunctionOffloadedInOnDeactivateReachesOtherGrains) {
  std::atomic<int> notes{0};
  ASSERT_TRUE(system_->Host<Board>({}, &notes).ok());
  ASSERT_TRUE(system_->Host<Player>({}, system_->Grain<BoardApi>("all")).ok());
  ASSERT_TRUE(system_->Grain<PlayerApi>("a").Ask(std::string("play")).ok());

  EXPECT_TRUE(system_->StopWithin(1h).ok());

  EXPECT_EQ(notes, 2);
  EXPECT_THAT(logger_.lines(), IsEmpty());
}

// Sends messages to another actor in OnStop(), when that one may have stopped already.
struct Chatty : Actor<EchoApi> {
  explicit Chatty(Ref<EchoApi> other) : other_(std::move(other)) {}
  void OnStop() {
    for (int i = 0; i < 8; ++i) other_.Tell(Ping{});
  }
  int On(const Ping&) { return 1; }
  void On(const Hold&) {}
  Status On(const Call&) { return other_.Ask(Ping{}).status(); }
  void On(const RequestStop&) {}
  Ref<EchoApi> other_;
};

TEST_F(ShutdownTest, MessagesToAnActorThatStoppedEarlierAreNotLogged) {
  auto echo = system_->Spawn<Echo>("echo").value();
  auto chatty = system_->Spawn<Chatty>("chatty", echo).value();
  On(kBeforeActorsStop, "a", [&] {
    const Status stopped = echo.StopAndWait(1h);
    chatty.Tell(Call{});
    system_->WaitUntilQuiet();
    return stopped;
  });

  EXPECT_TRUE(system_->StopWithin(1h).ok());

  EXPECT_THAT(logger_.lines(), IsEmpty());
}

// Sleeps in a handler, has timers and watches another actor, as ordinary programs do.
struct Poll {};
struct Tick {};
struct PollerApi : Protocol<void(Poll), void(Tick), void(ActorStopped)> {};
struct Poller : Actor<PollerApi> {
  explicit Poller(Ref<EchoApi> echo) : echo_(std::move(echo)) {}
  Status OnStart(Context& context) { return context.Watch(*this, echo_); }
  Status On(const Poll&, Context& context) {
    for (;;) {
      if (Status slept = context.Sleep(1s); !slept.ok()) return slept;
    }
  }
  void On(const Tick&) {}
  void On(const ActorStopped&) {}
  void On(const Terminated&) {}
  Ref<EchoApi> echo_;
  TimerId tick_ = Every(1ms, Tick{});
  TimerId once_ = After(1ms, Tick{});
};

TEST_F(ShutdownTest, AnOrdinaryStopLogsNothing) {
  auto echo = system_->Spawn<Echo>("echo").value();
  std::vector<EventSubscription> subscriptions;
  for (int i = 0; i < 20; ++i) {
    auto poller = system_->Spawn<Poller>(absl::StrCat(i), echo).value();
    subscriptions.push_back(system_->events().Subscribe<ActorStopped>(poller).value());
    if (i % 2 == 0) poller.Tell(Poll{});  // its ticks wait behind it
  }
  system_->WaitUntilQuiet();
  clock_.AdvanceBy(10ms);

  EXPECT_TRUE(system_->StopWithin(1h).ok());

  EXPECT_THAT(logger_.lines(), IsEmpty());
}

// True if a handler for the signal `number` is installed.
bool HasHandler(int number) {
  struct sigaction action{};
  sigaction(number, nullptr, &action);
  return action.sa_handler != SIG_DFL;
}

class RunUntilSignalTest : public ShutdownTest {
 protected:
  std::thread Run(Status* status) {
    std::thread runner([this, status] { *status = system_->RunUntilSignal(); });
    while (!HasHandler(SIGINT) || !HasHandler(SIGTERM)) std::this_thread::yield();
    return runner;
  }
};

TEST_F(RunUntilSignalTest, EitherSignalStopsTheSystemAndRestoresTheHandlers) {
  for (int number : {SIGINT, SIGTERM}) {
    system_ = System::Start({.name = "test", .workers = 1}).value();
    auto echo = system_->Spawn<Echo>("echo").value();
    Status status = absl::UnknownError("");
    std::thread runner = Run(&status);

    kill(getpid(), number);
    runner.join();

    EXPECT_TRUE(status.ok()) << status;
    EXPECT_EQ(echo.Tell(Ping{}), TellResult::kStopped);
    EXPECT_FALSE(HasHandler(SIGINT) || HasHandler(SIGTERM));
  }
}

TEST_F(RunUntilSignalTest, AHandlerMayRequestTheStop) {
  auto echo = system_->Spawn<Echo>("echo").value();
  On(kBeforeStop, "a", Record("hook"));
  Status status = absl::UnknownError("");
  std::thread runner = Run(&status);

  EXPECT_TRUE(echo.Ask(RequestStop{}).ok());
  runner.join();

  EXPECT_TRUE(status.ok()) << status;
  EXPECT_THAT(events_, ElementsAre("hook"));
  EXPECT_EQ(echo.Tell(Ping{}), TellResult::kStopped);
}

TEST_F(RunUntilSignalTest, AFailureThatReachesTheRootIsReturned) {
  auto echo = system_->Spawn<Echo>({.supervisor = Directive::kEscalate}, "echo").value();
  Status status;
  std::thread runner = Run(&status);

  echo.Tell(Call{[]() -> Status { throw std::runtime_error("disk gone"); }});
  runner.join();

  EXPECT_EQ(status.code(), absl::StatusCode::kUnknown);
  EXPECT_THAT(std::string(status.message()), HasSubstr("disk gone"));
  EXPECT_EQ(system_->StopWithin(1h), status);
}

TEST_F(RunUntilSignalTest, ASecondSignalEndsTheProcess) {
#if defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "ThreadSanitizer delays signals that a thread sends to itself";
#endif
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_EXIT(
      {
        System system("dying");
        (void)system.shutdown().On(kBeforeStop, "endless", [] {
          // The earliest of these count as copies of the first signal.
          for (;; std::this_thread::yield()) kill(getpid(), SIGTERM);
          return absl::OkStatus();
        });
        std::thread sender([] {
          while (!HasHandler(SIGTERM)) std::this_thread::yield();
          kill(getpid(), SIGTERM);
        });
        system.RunUntilSignal().IgnoreError();
        sender.join();
      },
      ::testing::ExitedWithCode(128 + SIGTERM), "");
}

TEST_F(RunUntilSignalTest, OnlyOneSystemPerProcessWaitsForSignals) {
  System other("other");
  Status status;
  std::thread runner = Run(&status);

  EXPECT_TRUE(absl::IsFailedPrecondition(other.RunUntilSignal()));

  EXPECT_TRUE(system_->StopWithin(1h).ok());  // ends the wait, too
  runner.join();
  EXPECT_TRUE(status.ok());
}

}  // namespace
}  // namespace quern::shutdown_test
