// Users' callbacks on an idle worker. bridge_test.cc checks the guard below their stack.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <functional>
#include <future>
#include <stdexcept>

#include "quern/quern.h"
#include "quern/runtime/future.h"
#include "quern/testing/fake_clock.h"

namespace quern {
namespace {

struct AnswersTooLate : Actor<Protocol<void(int)>> {
  void On(const int&, Context& context) { context.Sleep(std::chrono::hours(1)).IgnoreError(); }
};

// Calls `callback` at the deadline of an ask, when no handler runs.
void CallOnAnIdleWorker(const std::function<void()>& callback) {
  std::promise<void> called;
  testing::FakeClock clock;
  System system(SystemOptions{.name = "test", .workers = 1, .clock = &clock});
  const auto late = system.Spawn<AnswersTooLate>("late").value();
  const PendingAsk ask = AskThen(late, 1, std::chrono::seconds(1), [&](const Status&) {
    callback();
    called.set_value();
  });
  system.WaitUntilQuiet();
  clock.AdvanceBy(std::chrono::seconds(1));
  called.get_future().wait();
}

// Fills `frames` frames of kBytes each, and throws from the last one.
template <size_t kBytes>
[[gnu::noinline]] int ThrowBelowFrames(int frames) {
  volatile char frame[kBytes];
  for (volatile char& byte : frame) byte = 1;
  if (frames == 1) throw std::runtime_error("deep");
  return frames < 1 ? 0 : ThrowBelowFrames<kBytes>(frames - 1) + frame[0];
}

// AddressSanitizer must know the stack's bounds to forget the frames that the first throw has left.
TEST(IdleStackTest, ACallbackMayUseMegabytesOfStackAndThrowThere) {
  CallOnAnIdleWorker([] {
    EXPECT_THROW(ThrowBelowFrames<4096>(1024), std::runtime_error);
    EXPECT_THROW(ThrowBelowFrames<65536>(64), std::runtime_error);
  });
}

TEST(IdleStackDeathTest, ExitInACallbackEndsTheProcessWithItsStatus) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "sanitizers change the exit status while fibers wait";
#endif
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";

  EXPECT_EXIT(CallOnAnIdleWorker([] { std::exit(7); }), ::testing::ExitedWithCode(7), "");
}

}  // namespace
}  // namespace quern
