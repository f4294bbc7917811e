// Tests processes that end or fork while a system runs in them. Each test starts a process of its
// own.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <climits>
#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/internal/stop_signals.h"
#include "quern/runtime/random.h"
#include "without_system_call.h"

namespace quern {

struct Quit {
  std::string where;  // "handler", "group", "offload", "child"
};
template <>
struct Codec<Quit> {
  static constexpr std::string_view kName = "test.Quit";
  static void Encode(const Quit& m, std::string* out) { *out += m.where; }
  static Status Decode(std::string_view bytes, Quit* m) {
    m->where = bytes;
    return absl::OkStatus();
  }
};

namespace {

using ::testing::ExitedWithCode;
using namespace std::chrono_literals;

constexpr int kStatus = 3;
constexpr unsigned kSecondsMax = 20;  // time limit of a process that hangs

// Acts like a library function that calls exit() without the handler's knowledge.
[[gnu::noinline]] void ParseOptions() { std::exit(kStatus); }

struct QuitsAtOnce : Actor<Protocol<>> {
  Status OnStart(Context&) { std::exit(kStatus); }
};

void QuitFrom(const std::string& where, Context& context) {
  if (where == "handler") ParseOptions();
  if (where == "offload") Offload([] { ParseOptions(); }).IgnoreError();
  if (where == "child") {
    (void)context.Spawn<QuitsAtOnce>("child");
    context.Sleep(1h).IgnoreError();
  }
  FiberGroup group;
  group.Go([] { ParseOptions(); });
  group.Wait().IgnoreError();
}

struct QuitApi : Protocol<void(Quit)> {
  static constexpr std::string_view kKind = "quitter";
};
struct Quitter : Actor<QuitApi> {
  void On(const Quit& m, Context& context) { QuitFrom(m.where, context); }
};
struct QuitterGrain : Grain<QuitApi> {
  void On(const Quit& m, Context& context) { QuitFrom(m.where, context); }
};

struct Ping {};
struct SpawnMore {};
// A static object of the program, which exit() destroys.
const auto greeting = std::make_unique<std::string>("hello");
struct EchoApi : Protocol<int(Ping), void(SpawnMore)> {};
struct Echo : Actor<EchoApi> {
  int On(const Ping&) { return 1; }
  void On(const SpawnMore&, Context& context) {
    if (greeting->empty()) return;
    if (auto more = context.SpawnUnnamed<Echo>(); more.ok()) more->Tell(Ping{});
    Self().Tell(SpawnMore{});
  }
};

void Say(std::string_view text) {
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, text.data(), text.size());
}
struct SaysGoodbye {
  ~SaysGoodbye() { Say("static destructor\n"); }
};

class ProcessEndTest : public ::testing::Test {
 protected:
  void SetUp() override { ::testing::FLAGS_gtest_death_test_style = "threadsafe"; }
};

// Parameters: whether the system is static, how many workers it has, and where exit() is called.
class ExitTest : public ProcessEndTest,
                 public ::testing::WithParamInterface<std::tuple<bool, int, const char*>> {
 protected:
  static void Ask(System& system, const std::string& where) {
    if (where == "grain") {
      (void)system.Host<QuitterGrain>().ok();
      system.Grain<QuitApi>("g").Ask(Quit{"handler"}, 1min).IgnoreError();
    } else {
      system.Spawn<Quitter>("quitter")->Ask(Quit{where}, 1min).IgnoreError();
    }
  }
};

TEST_P(ExitTest, EndsTheProcessWithItsStatus) {
  const auto& [is_static, workers, where] = GetParam();
  const auto run = [&] {
    alarm(kSecondsMax);
    static SaysGoodbye before;
    std::atexit([] { Say("atexit\n"); });
    const SystemOptions options{.name = "ending", .workers = workers};
    if (is_static) {
      static System system(options);
      Ask(system, where);
    } else {
      System system(options);
      Ask(system, where);
    }
    _exit(1);
  };

  EXPECT_EXIT(run(), ExitedWithCode(kStatus), "atexit\n(.|\n)*static destructor\n");
}

std::string NameOf(const ::testing::TestParamInfo<ExitTest::ParamType>& info) {
  const auto& [is_static, workers, where] = info.param;
  return std::string(is_static ? "Static" : "Local") + std::to_string(workers) + where;
}
INSTANTIATE_TEST_SUITE_P(Everywhere, ExitTest,
                         ::testing::Combine(::testing::Bool(), ::testing::Values(1, 3),
                                            ::testing::Values("handler", "child", "group",
                                                              "offload", "grain")),
                         NameOf);

// No handler may run after exit() has begun, because objects that it uses may have been destroyed.
TEST_F(ProcessEndTest, ExitInAHandlerEndsABusySystem) {
  const auto run = [] {
    alarm(kSecondsMax);
    static System system(SystemOptions{.name = "busy", .workers = 4});
    for (int i = 0; i < 8; ++i) system.SpawnUnnamed<Echo>()->Tell(SpawnMore{});
    auto echo = system.Spawn<Echo>("echo").value();
    for (int i = 0; i < 2; ++i) {
      (void)new std::thread([echo] {  // never joined: runs until the process ends
        for (;;) echo.Tell(Ping{});
      });
    }
    system.Spawn<Quitter>("quitter")->Ask(Quit{"handler"}, 1min).IgnoreError();
    _exit(1);
  };

  EXPECT_EXIT(run(), ExitedWithCode(kStatus), "exit.. was called in a handler.*/quitter");
}

struct StopsAloud : Actor<EchoApi> {
  int On(const Ping&) { return 1; }
  void On(const SpawnMore&) {}
  void OnStop(Context&) { Say("stopped\n"); }
};

TEST_F(ProcessEndTest, ExitOnAPlainThreadStopsAStaticSystem) {
  const auto run = [] {
    alarm(kSecondsMax);
    static System system("plain");
    system.Spawn<StopsAloud>("a")->Ask(Ping{}).IgnoreError();
    std::thread([] { std::exit(kStatus); }).join();
  };

  EXPECT_EXIT(run(), ExitedWithCode(kStatus), "stopped\n");
}

TEST_F(ProcessEndTest, ExitInAShutdownHookEndsTheProcess) {
  const auto run = [] {
    alarm(kSecondsMax);
    static System system("hook");
    const auto hook = []() -> Status { std::exit(kStatus); };
    system.shutdown().On(ShutdownPhase::kBeforeStop, "a", hook).IgnoreError();
    system.Stop();
    _exit(1);
  };

  EXPECT_EXIT(run(), ExitedWithCode(kStatus), "");
}

struct Stuck : Actor<EchoApi> {
  int On(const Ping&) {
    for (;;) pause();
  }
  void On(const SpawnMore&) {}
};

// A program may prefer a restart to a hang.
TEST_F(ProcessEndTest, ExitInAWatchdogReportEndsTheProcess) {
  const auto run = [] {
    alarm(kSecondsMax);
    static System system(SystemOptions{.name = "stuck", .workers = 1, .watchdog_after = 20ms});
    static const auto reports =
        system.events().Subscribe<WorkerHeld>([](const WorkerHeld&) { std::exit(kStatus); });
    system.Spawn<Stuck>("stuck")->Ask(Ping{}, 1min).IgnoreError();
    _exit(1);
  };

  EXPECT_EXIT(run(), ExitedWithCode(kStatus), "exit.. was called in a handler or hook");
}

// Runs `child` in a fork of this process, which then ends as one that returns from main().
int StatusOfFork(const std::function<bool()>& child) {
  const pid_t pid = fork();
  if (pid == 0) {
    alarm(kSecondsMax);
    std::exit(child() ? 0 : 1);
  }
  int status = 0;
  waitpid(pid, &status, 0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

bool ReportsTheFork(const Status& status) {
  return absl::IsFailedPrecondition(status) &&
         status.message().find("this process was forked") != std::string_view::npos;
}

struct Sleeper : Actor<EchoApi> {
  StatusOr<int> On(const Ping&, Context& context) {
    if (Status slept = context.Sleep(1h); !slept.ok()) return slept;
    return 1;
  }
  void On(const SpawnMore&) {}
};

TEST_F(ProcessEndTest, EveryCallInAForkedChildFailsAtOnce) {
  const auto run = [] {
    auto system = std::make_unique<System>("parent");
    (void)system->Host<QuitterGrain>().ok();
    auto echo = system->Spawn<Echo>("echo").value();
    auto asleep = system->Spawn<Sleeper>("asleep").value();
    auto events = system->events().Subscribe<ActorStopped>().value();
    std::vector<Pending<int>> asked;
    for (int i = 0; i < 2; ++i) asked.push_back(asleep.AskAsync(Ping{}, 1h));
    const int status = StatusOfFork([&] {
      const bool told =
          ReportsTheFork(echo.Ask(Ping{}, 1h).status()) && ReportsTheFork(events.Next().status()) &&
          ReportsTheFork(AwaitAny(asked).result.status()) &&
          ReportsTheFork(AwaitAny(asked).result.status()) &&
          ReportsTheFork(echo.AskAsync(Ping{}, 1h).Await().status()) &&
          echo.Tell(Ping{}) == TellResult::kStopped &&
          ReportsTheFork(system->Spawn<Echo>("other").status()) &&
          ReportsTheFork(system->Find<EchoApi>("/echo").status()) &&
          ReportsTheFork(system->Grain<QuitApi>("g").Ask(Quit{}, 1h)) &&
          ReportsTheFork(system->StopWithin(1h)) && ReportsTheFork(system->WaitUntilStopping()) &&
          ReportsTheFork(system->RunUntilSignal());
      system->Stop();
      system.reset();
      return told;
    });
    const bool parent_works = echo.Ask(Ping{}).ok();
    system.reset();
    std::exit(status == 0 && parent_works ? kStatus : 1);
  };

  EXPECT_EXIT(run(), ExitedWithCode(kStatus), "");
}

TEST_F(ProcessEndTest, AForkedChildCanStartASystemOfItsOwn) {
  const auto run = [] {
    static System system("parent");
    static auto echo = system.Spawn<Echo>("echo").value();
    const int status = StatusOfFork([] {
      System own("child");
      return own.Spawn<Echo>("echo")->Ask(Ping{}).ok() && !echo.Ask(Ping{}).ok();
    });
    std::exit(status == 0 && echo.Ask(Ping{}).ok() ? kStatus : 1);
  };

  EXPECT_EXIT(run(), ExitedWithCode(kStatus), "");
}

TEST_F(ProcessEndTest, ASignalEndsAForkedChild) {
  const auto run = [] {
    System::CatchSignals();
    const System system("parent");
    const int status = StatusOfFork([] { return raise(SIGTERM) == 0; });
    _exit(status == 128 + SIGTERM ? kStatus : 1);
  };

  EXPECT_EXIT(run(), ExitedWithCode(kStatus), "");
}

struct Fork {
  bool returns;
};
struct ForkerApi : Protocol<int(Fork)> {};
struct Forker : Actor<ForkerApi> {
  explicit Forker(Ref<EchoApi> echo) : echo_(std::move(echo)) {}
  int On(const Fork& m) {
    const pid_t pid = fork();
    if (pid == 0) {
      alarm(kSecondsMax);
      if (m.returns) return 0;
      std::exit(ReportsTheFork(echo_.Ask(Ping{}).status()) ? kStatus : 1);
    }
    int status = 0;
    waitpid(pid, &status, 0);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }
  Ref<EchoApi> echo_;
};

TEST_F(ProcessEndTest, AHandlerMayForkIfTheChildEndsThere) {
  const auto run = [](bool returns) {
    static System system("parent");
    auto echo = system.Spawn<Echo>("echo").value();
    auto forker = system.Spawn<Forker>("forker", echo).value();
    const int status = forker.Ask(Fork{returns}, 1min).value_or(1);
    std::exit(echo.Ask(Ping{}).ok() ? status : 1);
  };

  EXPECT_EXIT(run(false), ExitedWithCode(kStatus), "");
  EXPECT_EXIT(run(true), ExitedWithCode(128 + SIGABRT), "has returned from that handler");
}

TEST_F(ProcessEndTest, ASignalDuringTheStartOfAProgramStopsItLater) {
  const auto run = [](int signals) {
    alarm(kSecondsMax);
    System::CatchSignals();
    for (int i = 0; i < signals; ++i) raise(SIGTERM);
    System system("loading");
    std::exit(system.RunUntilSignal().ok() ? kStatus : 1);
  };

  EXPECT_EXIT(run(1), ExitedWithCode(kStatus), "");
  EXPECT_EXIT(run(INT_MAX), ExitedWithCode(128 + SIGTERM), "");
}

TEST_F(ProcessEndTest, ARequestToStopThatArrivesTwiceStopsInOrder) {
  const auto run = [] {
    alarm(kSecondsMax);
    System::CatchSignals();
    raise(SIGTERM);
    raise(SIGTERM);
    System system("wrapped");
    std::exit(system.RunUntilSignal().ok() ? kStatus : 1);
  };

  EXPECT_EXIT(run(), ExitedWithCode(kStatus), "");
}

TEST(StopSignalsTest, CopiesDoNotProlongTheTimeOfTheFirstSignal) {
  using std::chrono::milliseconds;
  internal::StopSignals signals;

  EXPECT_FALSE(signals.Record(Time(milliseconds(1000))));
  EXPECT_FALSE(signals.Record(Time(milliseconds(1500))));
  EXPECT_TRUE(signals.Record(Time(milliseconds(1501))));
  signals.Reset();
  EXPECT_FALSE(signals.Record(Time(milliseconds(9000))));
}

TEST(SystemRandomTest, ASeedIsFoundWithoutGetrandom) {
  SystemRandom();

  const int status = WithoutSystemCall(SYS_getrandom, [] {
    const pid_t child = fork();  // its generator gets a new seed
    if (child == 0) _exit(0);
    int ended = -1;
    waitpid(child, &ended, 0);
    return ended;
  });

  EXPECT_EQ(status, 0);
}

TEST(SystemRandomTest, TheChildOfAForkDrawsOtherNumbers) {
  SystemRandom().Next();
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);

  const pid_t child = fork();
  const uint64_t drawn = SystemRandom().Next();
  if (child == 0) _exit(write(ends[1], &drawn, sizeof drawn) == sizeof drawn ? 0 : 1);

  uint64_t by_child = drawn;
  close(ends[1]);
  EXPECT_EQ(read(ends[0], &by_child, sizeof by_child), static_cast<ssize_t>(sizeof by_child));
  EXPECT_NE(by_child, drawn);
  close(ends[0]);
  waitpid(child, nullptr, 0);
}

}  // namespace
}  // namespace quern
