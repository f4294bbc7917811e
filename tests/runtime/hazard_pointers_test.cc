#include "grain/hazard_pointers.h"

#include <atomic>
#include <optional>
#include <thread>

#include <gtest/gtest.h>

#include "direct_route_kit.h"
#include "posix_semaphore.h"
#include "quern/quern.h"
#include "scheduler/worker.h"

namespace quern::testing {
namespace {

TEST(HazardPointersTest, AwaitNoneWaitsForAGuard) {
  ManualClock clock;
  PosixSemaphore inside(0);
  PosixSemaphore seen(0);
  System system(SystemOptions{.name = "hazard_pointers", .workers = 1, .clock = &clock});
  quern::internal::HazardPointers hazard_pointers(1);
  alignas(64) static char somewhere;  // compared alone
  auto* activation = reinterpret_cast<quern::internal::Activation*>(&somewhere);
  std::atomic<quern::internal::Activation*> found{activation};
  std::atomic<bool> nobody{false};
  system.Spawn<Performer>("doer").value().Tell(Perform{[&](Context&) {
    const quern::internal::HazardGuard visit(hazard_pointers, *quern::internal::Worker::Current(),
                                             found);
    EXPECT_EQ(visit.get(), activation);
    inside.release();
    seen.acquire();
    EXPECT_FALSE(nobody.load());
  }});
  inside.acquire();

  found.exchange(nullptr);
  std::thread waiting([&] {
    hazard_pointers.AwaitNone(activation);
    nobody.store(true);
  });
  hazard_pointers.AwaitNone(
      reinterpret_cast<quern::internal::Activation*>(&inside));  // that one has no visitor
  seen.release();
  waiting.join();

  EXPECT_TRUE(nobody.load());
}

TEST(HazardPointersTest, AGuardOfAClearedPointerIsEmpty) {
  ManualClock clock;
  System system(SystemOptions{.name = "hazard_pointers", .workers = 1, .clock = &clock});
  quern::internal::HazardPointers hazard_pointers(1);
  std::atomic<quern::internal::Activation*> found{nullptr};
  std::optional<bool> visited;
  system.Spawn<Performer>("doer").value().Tell(Perform{[&](Context&) {
    const quern::internal::HazardGuard visit(hazard_pointers, *quern::internal::Worker::Current(),
                                             found);
    visited = static_cast<bool>(visit);
  }});
  system.WaitUntilQuiet();

  EXPECT_EQ(visited, false);
}

}  // namespace
}  // namespace quern::testing
