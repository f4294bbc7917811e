#include "wait/spin_lock.h"

#include "quern/support/futex.h"

namespace quern::channel {

void SpinLock::LockContended() {
  // The pauses grow, so that the holder keeps the cache line for several operations in a row.
  constexpr int kPausesMin = 16;
  constexpr int kPausesMax = 256;
  for (int pauses = kPausesMin; pauses <= kPausesMax; pauses *= 2) {
    for (int i = 0; i < pauses; ++i) support::CpuPause();
    if (state_.load(std::memory_order_relaxed) == kFree && TryLock()) return;
  }
  while (state_.exchange(kHasSleepers, std::memory_order_acquire) != kFree) {
    support::FutexWait(state_, kHasSleepers, std::nullopt);
  }
}

void SpinLock::WakeOne() { support::FutexWake(&state_); }

}  // namespace quern::channel
