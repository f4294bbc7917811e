#include "scheduler/spinning_waiter.h"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <thread>

#include "quern/runtime/fiber_group.h"
#include "quern/runtime/function_actor.h"
#include "quern/runtime/system.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

struct SpinJob {
  std::function<void()> run;
};
struct SpinJobApi : Protocol<void(SpinJob)> {};

class SpinningWaiterTest : public ::testing::Test {
 protected:
  void RunInHandler(const std::function<void()>& run) {
    const auto actor = SpawnFunction<SpinJobApi>(system_, [](const SpinJob& job) { job.run(); });
    EXPECT_TRUE(actor->Ask(SpinJob{run}, Duration::max()).ok());
  }

  System system_{{.workers = 1}};
};

// The delays let wake-ups come before the spin, during it, at its end and after it.
TEST_F(SpinningWaiterTest, EachWakeUpFromAnotherThreadEndsOneWait) {
  constexpr int kWaits = 2000;
  std::atomic<SpinningWaiter*> waiting = nullptr;
  int woken = 0;
  const std::jthread waker([&] {
    for (int i = 0; i < kWaits; ++i) {
      while (waiting.load() == nullptr) std::this_thread::yield();
      for (int delay = 0; delay < i % 100 * 10; ++delay) waiting.load();
      ++woken;
      waiting.exchange(nullptr)->Wake();
    }
  });

  RunInHandler([&] {
    for (int i = 1; i <= kWaits; ++i) {
      SpinningWaiter waiter(nullptr);
      waiting = &waiter;
      EXPECT_EQ(waiter.Wait(kNever, /*cancellable=*/true, /*slack=*/i % 7),
                Waiter::Outcome::kWoken);
      EXPECT_EQ(woken, i);
    }
  });
}

TEST_F(SpinningWaiterTest, AFiberDoesNotSpinWhileAnotherOneCanRun) {
  RunInHandler([] {
    FiberGroup group;
    group.Go([] {});

    EXPECT_EQ(Worker::Current()->idle_loop().BeginFiberSpin(), 0);
    EXPECT_TRUE(group.Wait().ok());
  });
}

TEST_F(SpinningWaiterTest, FibersThatAreWokenInTimeCannotKeepTheIdleLoopFromRunning) {
  RunInHandler([] {
    IdleLoop& idle = Worker::Current()->idle_loop();

    for (int i = 0; i < IdleLoop::kFiberSpinsMax; ++i) {
      if (idle.BeginFiberSpin() != 0) idle.EndFiberSpin(1, /*woken=*/true);
    }

    EXPECT_EQ(idle.BeginFiberSpin(), 0);
  });
}

}  // namespace
}  // namespace quern::internal
