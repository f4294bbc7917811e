// An idle worker takes over the actors that wait behind a busy one. The handlers here hold their
// thread on purpose: without stealing these tests would never end.

#include <gtest/gtest.h>

#include <chrono>
#include <latch>
#include <string>
#include <thread>
#include <vector>

#include "quern/quern.h"
#include "scheduler/scheduler.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"
#include "system/system_core.h"
#include "threading/biased_lock.h"

namespace quern::stealing_test {
namespace {

using internal::BiasedLock;

struct Poke {};
struct RunApi : Protocol<void(Poke)> {};
struct Counter : Actor<RunApi> {
  explicit Counter(std::latch* done) : done_(done) {}
  void On(const Poke&) { done_->count_down(); }
  std::latch* done_;
};

struct HoldApi : Protocol<void(Poke)> {};
// Makes others ready and keeps its worker until they have run.
struct Holder : Actor<HoldApi> {
  Holder(std::vector<Ref<RunApi>> others, std::latch* done)
      : others_(std::move(others)), done_(done) {}
  void On(const Poke&) {
    for (const Ref<RunApi>& other : others_) other.Tell(Poke{});
    done_->wait();
  }
  std::vector<Ref<RunApi>> others_;
  std::latch* done_;
};

// Suspends, and holds its worker after it is woken until another actor has run.
struct Suspended : Actor<HoldApi> {
  struct Scene {
    std::latch suspends{1};
    std::latch done{1};
    internal::Worker* worker = nullptr;
    internal::Waiter* waiter = nullptr;
  };
  explicit Suspended(Scene* scene) : scene_(scene) {}
  void On(const Poke&) {
    internal::Waiter waiter;
    scene_->worker = internal::Worker::Current();
    scene_->waiter = &waiter;
    scene_->suspends.count_down();
    waiter.Wait();
    scene_->done.wait();
  }
  Scene* scene_;
};

uint64_t StolenIn(System& system) {
  uint64_t stolen = 0;
  for (const auto& worker : system.core()->scheduler().workers())
    stolen += worker->idle_loop().stolen();
  return stolen;
}

class StealingTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (!BiasedLock::Available()) GTEST_SKIP() << "this kernel has no membarrier";
  }

  // How many were stolen while one handler held its worker and `count` others waited behind it.
  static uint64_t RunBehindAHolder(int workers, int count) {
    System system({.name = "test", .workers = workers});
    std::latch done{count};
    std::vector<Ref<RunApi>> others;
    for (int i = 0; i < count; ++i) {
      others.push_back(system.Spawn<Counter>("c" + std::to_string(i), &done).value());
    }
    system.WaitUntilQuiet();
    const uint64_t before = StolenIn(system);
    system.Spawn<Holder>("holder", std::move(others), &done).value().Tell(Poke{});
    done.wait();
    return StolenIn(system) - before;
  }
};

TEST_F(StealingTest, TheNextCellOfAStalledWorkerRunsElsewhere) {
  EXPECT_GE(RunBehindAHolder(2, 1), 1u);
}

TEST_F(StealingTest, CellsBehindALongHandlerRunElsewhere) {
  EXPECT_GE(RunBehindAHolder(2, 100), 1u);
  EXPECT_GE(RunBehindAHolder(3, 3), 1u);
}

// The worker wakes the fiber and takes the cell from the shared queue in one look for work.
TEST_F(StealingTest, ASingleCellBehindAWokenFiberRunsElsewhere) {
  Suspended::Scene scene;
  System system({.name = "test", .workers = 2, .watchdog_after = Duration::zero()});
  auto counter = system.Spawn<Counter>("counter", &scene.done).value();
  system.Spawn<Suspended>("suspended", &scene).value().Tell(Poke{});
  scene.suspends.wait();
  system.WaitUntilQuiet();

  scene.worker->Post(internal::NewInboxCall([&](internal::Worker&) {
    scene.waiter->Wake();
    std::thread([&] { counter.Tell(Poke{}); }).join();
  }));

  scene.done.wait();
  system.Stop();
}

}  // namespace
}  // namespace quern::stealing_test
