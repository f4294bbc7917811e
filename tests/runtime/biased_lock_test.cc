#include "threading/biased_lock.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <latch>
#include <mutex>
#include <thread>

namespace quern::internal {
namespace {

TEST(BiasedLockTest, TheOwnerAndOtherThreadsExcludeEachOther) {
  BiasedLock lock;
  int64_t counter = 0;
  int64_t others = 0;
  const int64_t turns_of_others = BiasedLock::Available() ? 2000 : 0;
  std::latch ready{2};
  std::thread other([&] {
    ready.arrive_and_wait();
    // Every try fails while the owner is descheduled inside the lock, so only successes count.
    while (others < turns_of_others) {
      if (!lock.TryLockOther()) continue;
      ++counter;
      ++others;
      lock.UnlockOther();
    }
  });
  ready.arrive_and_wait();
  for (int i = 0; i < 200'000; ++i) {
    const std::lock_guard held(lock);
    ++counter;
  }
  other.join();

  EXPECT_EQ(counter, 200'000 + turns_of_others);
}

TEST(BiasedLockTest, OneOtherThreadHoldsItAtATime) {
  BiasedLock lock;
  if (!lock.TryLockOther()) GTEST_SKIP() << "this kernel has no membarrier";

  EXPECT_FALSE(lock.TryLockOther());
  lock.UnlockOther();
  EXPECT_TRUE(lock.TryLockOther());
  lock.UnlockOther();
}

}  // namespace
}  // namespace quern::internal
