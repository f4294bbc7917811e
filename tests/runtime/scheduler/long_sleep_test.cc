// Deadlines count the time that the machine is suspended, but the kernel's timeouts do not. A
// thread that sleeps for long must therefore look at the clock now and then. The test reads the
// timeout of the system call from /proc.

#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <fstream>
#include <string>
#include <thread>

#include "quern/quern.h"
#include "quern/support/futex.h"

namespace quern {
namespace {

using namespace std::chrono_literals;

pid_t ThisThread() { return static_cast<pid_t>(syscall(SYS_gettid)); }

std::string CallFile(pid_t thread) {
  return "/proc/self/task/" + std::to_string(thread) + "/syscall";
}

// Waits until the thread sleeps with a timeout, and returns the timeout. The thread does not write
// the timeout while it sleeps, which ThreadSanitizer cannot know.
__attribute__((no_sanitize_thread)) Duration TimeoutOf(pid_t thread) {
  for (;; std::this_thread::yield()) {
    long number = 0;
    std::string word;
    std::string operation;
    std::string value;
    uintptr_t timeout = 0;
    std::ifstream file(CallFile(thread));
    if (!(file >> number >> word >> operation >> value >> std::hex >> timeout)) continue;
    if (number != SYS_futex || timeout == 0) continue;
    const timespec until = *reinterpret_cast<const timespec*>(timeout);  // on the sleeper's stack
    return std::chrono::seconds(until.tv_sec) + std::chrono::nanoseconds(until.tv_nsec);
  }
}

struct Nap {};
struct WhichThread {};
struct SleeperApi : Protocol<void(Nap), pid_t(WhichThread)> {};
struct Sleeper : Actor<SleeperApi> {
  Status On(const Nap&, Context& context) { return context.Sleep(24h); }
  pid_t On(const WhichThread&) { return ThisThread(); }
};

TEST(LongSleepTest, WaitingThreadsCheckTheClockEveryMinute) {
  if (long number = 0; !(std::ifstream(CallFile(ThisThread())) >> number)) {
    GTEST_SKIP() << "the kernel does not show what threads wait for";
  }
  System system({.name = "test", .workers = 1, .watchdog_after = Duration::zero()});
  const auto sleeper = system.Spawn<Sleeper>("sleeper").value();
  const pid_t worker = sleeper.Ask(WhichThread{}).value();
  std::atomic<pid_t> asker{0};
  Status answer;
  std::thread waits([&] {
    asker = ThisThread();
    answer = sleeper.Ask(Nap{}, 48h);
  });
  while (asker == 0) std::this_thread::yield();

  EXPECT_LE(TimeoutOf(asker), support::kSleepMax);
  EXPECT_LE(TimeoutOf(worker), support::kSleepMax);

  sleeper.Stop();
  waits.join();
  EXPECT_TRUE(absl::IsCancelled(answer)) << answer;
}

}  // namespace
}  // namespace quern
