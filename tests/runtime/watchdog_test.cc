#include "scheduler/watchdog.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <fstream>
#include <future>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "collecting_logger.h"
#include "posix_semaphore.h"
#include "quern/quern.h"
#include "quern/testing/fake_clock.h"
#include "scheduler/scheduler.h"
#include "system/system_core.h"
#include "thread_limit.h"

namespace quern::watchdog_test {
namespace {

using ::testing::Each;
using testing::FakeClock;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

struct Hold {
  PosixSemaphore* reached;
  PosixSemaphore* open;
};
// With the thread's signals blocked.
struct HoldDeaf {
  Hold hold;
};
struct Ping {};
struct GetThread {};
struct AwaitNews {
  FiberMutex* mutex;
  FiberCondVar* news;
  const bool* arrived;
  PosixSemaphore* reached;
};
struct HolderApi
    : Protocol<void(Hold), void(HoldDeaf), int(Ping), pthread_t(GetThread), void(AwaitNews)> {};

// Not inlined, and found in the stack by its name.
__attribute__((noinline)) void HoldTheWorkerHere(const Hold& m) {
  m.reached->release();
  m.open->acquire();
}

struct Holder : Actor<HolderApi> {
  void On(const Hold& m) { HoldTheWorkerHere(m); }
  void On(const HoldDeaf& m) {
    sigset_t all;
    sigset_t former;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &former);
    HoldTheWorkerHere(m.hold);
    pthread_sigmask(SIG_SETMASK, &former, nullptr);
  }
  void On(const AwaitNews& m) {
    FiberMutexLock lock(*m.mutex);
    m.reached->release();
    while (!*m.arrived) m.news->Wait(*m.mutex);
  }
  int On(const Ping&) { return 1; }
  pthread_t On(const GetThread&) { return pthread_self(); }
};

// Keeps a thread wherever it is, as a machine does that has no core for it.
class FrozenThread {
 public:
  explicit FrozenThread(pthread_t thread) {
    struct sigaction action{};
    action.sa_handler = [](int) {
      frozen.release();
      thaw.acquire();
      thawed.release();
    };
    sigfillset(&action.sa_mask);
    sigaction(SIGUSR1, &action, &former_);
    pthread_kill(thread, SIGUSR1);
    frozen.acquire();
  }
  ~FrozenThread() {
    thaw.release();
    thawed.acquire();
    sigaction(SIGUSR1, &former_, nullptr);
  }
  FrozenThread(const FrozenThread&) = delete;
  FrozenThread& operator=(const FrozenThread&) = delete;

 private:
  static inline PosixSemaphore frozen{0};
  static inline PosixSemaphore thaw{0};
  static inline PosixSemaphore thawed{0};
  struct sigaction former_{};
};

class WatchdogTest : public ::testing::Test {
 protected:
  void HoldIt() {
    holder_.Tell(Hold{&reached_, &open_});
    reached_.acquire();
  }
  // Moves the clock until the watchdog, on its own thread, has seen enough of it.
  WorkerHeld NextReport() {
    for (;;) {
      clock_.AdvanceBy(kWatchdogDefault / 4);
      if (std::optional<WorkerHeld> report = reports_.TryNext()) return *report;
    }
  }

  // Time enough for several reports, if there were a reason for one.
  void LetItLook() {
    const internal::Watchdog& watchdog = *system_.core()->scheduler().watchdog();
    const uint64_t enough = watchdog.looks() + 20;
    while (watchdog.looks() < enough) clock_.AdvanceBy(kWatchdogDefault);
  }

  FakeClock clock_;
  CollectingLogger logger_;
  PosixSemaphore reached_{0};  // outlive the worker that waits at them
  PosixSemaphore open_{0};
  System system_{SystemOptions{.name = "test", .workers = 1, .clock = &clock_, .logger = &logger_}};
  EventQueue<WorkerHeld> reports_ = system_.events().Subscribe<WorkerHeld>().value();
  Ref<HolderApi> holder_ = system_.Spawn<Holder>("holder").value();
};

TEST_F(WatchdogTest, ReportsTheActorTheMessageAndTheStack) {
  HoldIt();

  const WorkerHeld report = NextReport();
  open_.release();

  EXPECT_EQ(report.path, "/holder");
  EXPECT_THAT(report.message, HasSubstr("Hold"));
  EXPECT_EQ(report.worker, 0);
  EXPECT_GE(report.held, kWatchdogDefault);
  EXPECT_THAT(report.stack, HasSubstr("HoldTheWorkerHere"));
  EXPECT_EQ(logger_.Count("a handler holds its worker"), 1u);
  EXPECT_EQ(logger_.Count("with EINTR"), 1u);
  EXPECT_EQ(holder_.Ask(Ping{}, 1h).value(), 1);
}

TEST(WatchdogStartTest, ALimitOnThreadsIsNamedWhicheverThreadOfTheSystemItHits) {
  ExpectThreadLimitIsNamed([] {
    SystemOptions options{.name = "test", .workers = 3};
    options.dispatchers.push_back({.name = "slow", .workers = 2});
    return System::Start(std::move(options)).status();
  });
}

struct OffloaderApi : Protocol<void(Hold)> {};
struct Offloader : Actor<OffloaderApi> {
  Status On(const Hold& m) {
    return Offload([&] { HoldTheWorkerHere(m); });
  }
};

TEST_F(WatchdogTest, FunctionsThatWaitLongForAnOffloadThreadAreReported) {
  for (int i = 0; i <= kOffloadThreadsDefault; ++i) {
    system_.Spawn<Offloader>("o" + std::to_string(i)).value().Tell(Hold{&reached_, &open_});
  }
  system_.WaitUntilQuiet();

  LetItLook();

  EXPECT_GE(logger_.Count("functions wait threads=32 waiting=1"), 1u);
  for (int i = 0; i <= kOffloadThreadsDefault; ++i) open_.release();
}

TEST_F(WatchdogTest, ALongStopNamesTheHookThatItWaitsFor) {
  const auto hook = [this] {
    HoldTheWorkerHere({&reached_, &open_});
    return absl::OkStatus();
  };
  ASSERT_TRUE(system_.shutdown().On(ShutdownPhase::kBeforeStop, "flush", hook).ok());
  system_.WaitUntilQuiet();  // the clock must not advance during a turn
  std::thread stopper([&] { system_.Stop(); });
  reached_.acquire();

  while (logger_.Count("does not return hook=flush") < 2) clock_.AdvanceBy(kWatchdogDefault / 4);
  open_.release();
  stopper.join();

  EXPECT_THAT(logger_.lines(), Each(HasSubstr("does not return hook=flush")));
}

// Asks for the stop as soon as anything goes wrong.
class StoppingLogger : public CollectingLogger {
 public:
  void Log(LogLevel level, std::string_view message,
           std::initializer_list<LogField> fields) override {
    CollectingLogger::Log(level, message, fields);
    if (System* const system = system_.load(); system != nullptr) system->Stop();
  }
  void StopAtTheNextLine(System* system) { system_ = system; }

 private:
  std::atomic<System*> system_{nullptr};
};

TEST_F(WatchdogTest, ALoggerMayStopTheSystem) {
  StoppingLogger logger;
  System system({.name = "strict", .workers = 1, .clock = &clock_, .logger = &logger});
  system.Spawn<Holder>("holder")->Tell(Hold{&reached_, &open_});
  reached_.acquire();
  logger.StopAtTheNextLine(&system);

  while (logger.Count("Stop() cannot wait here") == 0) clock_.AdvanceBy(kWatchdogDefault / 4);

  EXPECT_TRUE(system.WaitUntilStopping().ok());
  logger.StopAtTheNextLine(nullptr);
  open_.release();
  EXPECT_EQ(logger.Count("a handler holds its worker"), 1u);
  EXPECT_EQ(logger.Count("Stop() cannot wait here"), 1u);
}

TEST_F(WatchdogTest, ALongStopNamesTheActorsThatItWaitsFor) {
  FiberMutex mutex;
  FiberCondVar news;
  bool arrived = false;
  holder_.Tell(AwaitNews{&mutex, &news, &arrived, &reached_});
  reached_.acquire();

  std::jthread stopper([&] { system_.Stop(); });
  while (logger_.Count("the stop waits for actors that do not end") == 0) clock_.AdvanceBy(1s);
  {
    FiberMutexLock lock(mutex);
    arrived = true;
  }
  news.NotifyAll();
  stopper.join();

  EXPECT_EQ(logger_.Count("do not end actors= /holder"), 1u);
}

struct Work {};
struct RetryApi : Protocol<void(Work)> {};
struct Retrier : Actor<RetryApi> {
  Retrier(std::atomic<int>* tries_in, const std::atomic<bool>* enough_in)
      : tries(tries_in), enough(enough_in) {}
  void On(const Work&, Context& context) {
    while (!*enough) {
      ++*tries;
      tries->notify_all();
      (void)context.Sleep(1h);
    }
  }
  std::atomic<int>* tries;
  const std::atomic<bool>* enough;
};

TEST_F(WatchdogTest, AHandlerThatIgnoresItsCancellationIsReported) {
  std::atomic<int> tries{0};
  std::atomic<bool> enough{false};
  system_.Spawn<Retrier>("retrier", &tries, &enough)->Tell(Work{});
  tries.wait(0);

  std::jthread stopper([&] { system_.Stop(); });
  while (logger_.Count("a handler was cancelled and does not return") == 0) {
    std::this_thread::yield();
  }
  while (logger_.Count("retrier continues although its asks and sleeps") == 0) {
    clock_.AdvanceBy(kWatchdogDefault / 4);
  }
  enough = true;
  stopper.join();

  EXPECT_EQ(logger_.Count("a handler was cancelled and does not return actor=/retrier"), 1u);
  EXPECT_EQ(logger_.Count("end these in a hook"), 0u);
}

TEST(CancelledLoopTest, LeavesTheWorkerToOthers) {
  std::atomic<int> tries{0};
  std::atomic<bool> enough{false};
  CollectingLogger logger;
  System system({.name = "test", .workers = 1, .logger = &logger, .watchdog_after = 0s});
  auto retrier = system.Spawn<Retrier>("retrier", &tries, &enough).value();
  auto other = system.Spawn<Holder>("other").value();
  retrier.Tell(Work{});
  tries.wait(0);

  retrier.Stop();
  while (logger.Count("a handler was cancelled and does not return") == 0) {
    std::this_thread::yield();
  }

  EXPECT_TRUE(other.Ask(Ping{}).ok());
  enough = true;
}

struct Fetch {};
struct GetThreadId {};
struct FetcherApi : Protocol<void(Fetch), pid_t(GetThreadId)> {};
struct Fetcher : Actor<FetcherApi> {
  Fetcher(PosixSemaphore* reached_in, std::future<void>* page_in)
      : reached(reached_in), page(page_in) {}
  void On(const Fetch&) {
    reached->release();
    page->wait();
  }
  pid_t On(const GetThreadId&) { return gettid(); }
  PosixSemaphore* reached;
  std::future<void>* page;
};

// Returns whether the kernel has put the thread to sleep (proc(5), field 3 of stat).
bool Sleeps(pid_t thread) {
  std::string stat;
  std::getline(std::ifstream("/proc/self/task/" + std::to_string(thread) + "/stat"), stat);
  return stat.substr(stat.rfind(')')).starts_with(") S");
}

TEST_F(WatchdogTest, AReportOfAWaitForAFutureGivesAdvice) {
#if defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "ThreadSanitizer delays signals to a thread that waits for a std::future";
#endif
  std::promise<void> promise;
  std::future<void> page = promise.get_future();
  const Ref<FetcherApi> fetcher = system_.Spawn<Fetcher>("fetcher", &reached_, &page).value();
  const pid_t thread = fetcher.Ask(GetThreadId{}).value();
  fetcher.Tell(Fetch{});
  reached_.acquire();
  // The clock jumps, so the watchdog would otherwise see a handler that has yet to call wait().
  while (!Sleeps(thread)) std::this_thread::yield();

  const WorkerHeld report = NextReport();
  promise.set_value();
  ASSERT_TRUE(fetcher.Ask(GetThreadId{}).ok());  // the handler has let go of `page`

  EXPECT_EQ(report.path, "/fetcher");
  EXPECT_EQ(logger_.Count("it waits for a std::future"), 1u);
}

TEST_F(WatchdogTest, AThreadThatTakesNoSignalIsReportedWithoutItsStack) {
  holder_.Tell(HoldDeaf{{&reached_, &open_}});
  reached_.acquire();

  const WorkerHeld report = NextReport();
  open_.release();

  EXPECT_EQ(report.worker, 0);
  EXPECT_EQ(report.path, "");
  EXPECT_EQ(report.stack, "");
}

TEST_F(WatchdogTest, ReportsEachOccurrenceOnce) {
  HoldIt();
  NextReport();
  LetItLook();
  EXPECT_FALSE(reports_.TryNext().has_value());
  open_.release();
  system_.WaitUntilQuiet();

  HoldIt();
  NextReport();
  open_.release();

  EXPECT_FALSE(reports_.TryNext().has_value());
}

TEST_F(WatchdogTest, AnIdleWorkerIsNotReported) {
  system_.WaitUntilQuiet();
  LetItLook();

  EXPECT_FALSE(reports_.TryNext().has_value());
}

TEST_F(WatchdogTest, AnIdleWorkerWithoutACoreIsNotReported) {
  const pthread_t thread = holder_.Ask(GetThread{}).value();
  system_.WaitUntilQuiet();
  {
    FrozenThread frozen(thread);
    LetItLook();
  }

  EXPECT_FALSE(reports_.TryNext().has_value());
}

TEST_F(WatchdogTest, ALimitOfZeroDisablesIt) {
  EXPECT_TRUE(System::Start({.watchdog_after = 0s}).ok());
  EXPECT_TRUE(absl::IsInvalidArgument(System::Start({.watchdog_after = -1s}).status()));
}

}  // namespace
}  // namespace quern::watchdog_test
