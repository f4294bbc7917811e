#include "threading/biased_lock.h"

#include <linux/membarrier.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace quern::internal {

bool BiasedLock::Available() {
  static const bool available =
      syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) == 0;
  return available;
}

bool BiasedLock::FenceAllThreads() {
  return syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) == 0;
}

bool BiasedLock::TryLockOther() {
  if (!Available() || wanted_.exchange(true, std::memory_order_acq_rel)) return false;
  // After the barrier either the owner's next lock() sees wanted_, or we see its busy_ here.
  // Acquire pairs with the release in unlock(): we see what the owner wrote.
  if (FenceAllThreads()) {
    for (int i = 0; i < kTries; ++i) {
      if (!busy_.load(std::memory_order_acquire)) return true;
    }
  }
  UnlockOther();
  return false;
}

void BiasedLock::LetOther() {
  do {
    busy_.store(false, std::memory_order_release);
    for (int i = 0; wanted_.load(std::memory_order_acquire); ++i) {
      if (i >= kTries) sched_yield();
    }
    // Announce again, then look again, as in lock(): another thread may have come in between.
    busy_.store(true, std::memory_order_relaxed);
    std::atomic_signal_fence(std::memory_order_seq_cst);
  } while (wanted_.load(std::memory_order_acquire));
}

}  // namespace quern::internal
