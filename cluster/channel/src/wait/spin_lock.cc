#include "wait/spin_lock.h"

#include <chrono>

#include "quern/support/futex.h"

namespace quern::channel {
namespace {

void PauseFor(int pauses) {
  for (int i = 0; i < pauses; ++i) support::CpuPause();
}

}  // namespace

[[gnu::noinline]] void SpinLock::LockContended() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  // The pauses grow, so that the holder keeps the cache line for several operations in a row.
  for (const int pauses : {48, 64, 128, 192}) {
    PauseFor(pauses);
    if (state_.load(std::memory_order_relaxed) == kFree && TryLock()) return;
  }
  constexpr int kUnlockPauses = 64;  // time for the store of an Unlock() that has missed the mark
  constexpr Duration kLookAgainAfter = std::chrono::milliseconds(1);
  while (state_.exchange(kHasSleepers, std::memory_order_acquire) != kFree) {
    PauseFor(kUnlockPauses);
    if (state_.load(std::memory_order_relaxed) != kHasSleepers) continue;
    support::FutexWait(state_, kHasSleepers, kLookAgainAfter);
  }
}

[[gnu::noinline]] void SpinLock::WakeOne() { support::FutexWake(&state_); }

}  // namespace quern::channel
