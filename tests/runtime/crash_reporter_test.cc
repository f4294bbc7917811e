#include "quern/runtime/crash_reporter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fcntl.h>
#include <sys/time.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>

#include "quern/quern.h"

namespace quern::crash_reporter_test {
namespace {

struct Recurse {};
struct Abort {};
struct CrasherApi : Protocol<int(Recurse), void(Abort)> {};

// Recurses until the guard page, with a stack frame per call.
__attribute__((noinline)) int Deeper(int depth) {
  volatile char frame[512];
  frame[depth % 512] = static_cast<char>(depth);
  return depth < 0 ? 0 : Deeper(depth + 1) + frame[depth % 512];
}

struct Crasher : Actor<CrasherApi> {
  int On(const Recurse&) { return Deeper(1); }
  void On(const Abort&) { std::abort(); }
};

template <typename M>
void Crash(const M& message) {
  InstallCrashReporter();
  System system(SystemOptions{.name = "dying", .workers = 1});
  auto crasher = system.Spawn<Crasher>("crasher").value();
  (void)crasher.Ask(message).ok();
}

TEST(CrashReporterDeathTest, AStackOverflowNamesTheActor) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_DEATH(Crash(Recurse{}),
               "quern: SIGSEGV on worker 0 in actor \"crasher\" .*Crasher.*, handling .*Recurse"
               "(.|\n)*stack overflow: .* KiB; bound the recursion");
}

TEST(CrashReporterDeathTest, AnAbortNamesTheActor) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_DEATH(Crash(Abort{}),
               "quern: SIGABRT on worker 0 in actor \"crasher\" .*handling .*Abort");
}

TEST(CrashReporterDeathTest, ACrashOfAnotherThreadNamesNoActor) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_DEATH(
      {
        InstallCrashReporter();
        std::abort();
      },
      "quern: SIGABRT on a thread that is not a worker");
}

TEST(CrashReporterDeathTest, AStackOverflowOfTheInstallingThreadIsReported) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_DEATH((InstallCrashReporter(), Deeper(1)),
               "quern: SIGSEGV on a thread that is not a worker");
}

// Makes stderr a pipe that is full, or has no reader.
void BreakStderr(bool full) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_NONBLOCK) != 0) return;
  while (full && write(ends[1], ends.data(), sizeof ends) > 0) {
  }
  if (!full) close(ends[0]);
  fcntl(ends[1], F_SETFL, 0);
  dup2(ends[1], STDERR_FILENO);
}

TEST(CrashReporterDeathTest, ACrashKeepsItsSignalIfStderrTakesNothing) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  for (const bool full : {false, true}) {
    EXPECT_EXIT((BreakStderr(full), Crash(Abort{})), ::testing::KilledBySignal(SIGABRT), "");
  }
}

// Interrupts the calling thread every millisecond, as a profiler does.
void InterruptOften() {
  std::signal(SIGALRM, [](int) {});  // restarts write(), but not poll()
  const itimerval often{.it_interval = {0, 1000}, .it_value = {0, 1000}};
  setitimer(ITIMER_REAL, &often, nullptr);
}

TEST(CrashReporterDeathTest, ASignalDoesNotMakeTheReportWaitForAFullStderr) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_EXIT((BreakStderr(/*full=*/true), InstallCrashReporter(), InterruptOften(), std::abort()),
              ::testing::KilledBySignal(SIGABRT), "");
}

}  // namespace
}  // namespace quern::crash_reporter_test
