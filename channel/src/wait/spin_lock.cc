#include "wait/spin_lock.h"

#include "wait/futex.h"

namespace quern::channel {

void SpinLock::LockContended() {
  // The pauses grow, so that the holder keeps the cache line for several operations in a row.
  constexpr int kPausesMin = 16;
  constexpr int kPausesMax = 256;
  for (int pauses = kPausesMin; pauses <= kPausesMax; pauses *= 2) {
    for (int i = 0; i < pauses; ++i) PauseProcessor();
    if (state_.load(std::memory_order_relaxed) == kFree && TryLock()) return;
  }
  while (state_.exchange(kHasSleepers, std::memory_order_acquire) != kFree) {
    SleepOn(state_, kHasSleepers, Duration::max());
  }
}

void SpinLock::WakeOne() { WakeSleeper(&state_); }

}  // namespace quern::channel
