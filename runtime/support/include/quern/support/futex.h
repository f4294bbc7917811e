// The two ways in which a thread waits for a 32-bit atomic word of its process: asleep in the futex
// system call, or spinning. Thread-safe.

#ifndef QUERN_SUPPORT_FUTEX_H_
#define QUERN_SUPPORT_FUTEX_H_

#include <errno.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "quern/runtime/clock.h"

namespace quern::support {

enum class FutexEnd : uint8_t { kTimedOut, kOther };

// The longest single sleep. The kernel measures timeouts with CLOCK_MONOTONIC (futex(2)), which
// stops while the machine is suspended. Deadlines count that time (clock.h), so a sleeping thread
// must read its clock again from time to time.
inline constexpr Duration kSleepMax = std::chrono::minutes(1);

// Blocks the thread while `word` holds `value`, for at most kSleepMax. May return early: the caller
// checks its deadline.
inline FutexEnd FutexWait(std::atomic<uint32_t>& word, uint32_t value,
                          std::optional<Duration> timeout) {
  timespec relative{};
  if (timeout.has_value()) {
    const auto left = std::clamp(*timeout, Duration::zero(), kSleepMax).count();
    relative.tv_sec = static_cast<time_t>(left / 1'000'000'000);
    relative.tv_nsec = static_cast<long>(left % 1'000'000'000);
  }
  const long result = syscall(SYS_futex, reinterpret_cast<uint32_t*>(&word), FUTEX_WAIT_PRIVATE,
                              value, timeout.has_value() ? &relative : nullptr, nullptr, 0);
  const bool timed_out = result == -1 && errno == ETIMEDOUT && *timeout <= kSleepMax;
  return timed_out ? FutexEnd::kTimedOut : FutexEnd::kOther;
}

// Wakes one sleeping thread. `word` may have been destroyed already: the kernel only compares
// addresses.
inline void FutexWake(std::atomic<uint32_t>* word) {
  syscall(SYS_futex, reinterpret_cast<uint32_t*>(word), FUTEX_WAKE_PRIVATE, 1, nullptr, nullptr, 0);
}

inline void FutexWakeAll(std::atomic<uint32_t>* word) {
  syscall(SYS_futex, reinterpret_cast<uint32_t*>(word), FUTEX_WAKE_PRIVATE, INT32_MAX, nullptr,
          nullptr, 0);
}

// The processor's hint for a spinning loop: it saves power and leaves the core to its other
// hardware thread. Spins are counted in these calls, so each must take time. On AArch64 `yield`
// takes none on a core without hardware threads; `isb` waits for the pipeline to drain.
[[gnu::always_inline]] inline void CpuPause() {
#if defined(__x86_64__)
  __builtin_ia32_pause();
#elif defined(__aarch64__)
  asm volatile("isb" ::: "memory");
#else
  asm volatile("" ::: "memory");
#endif
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_FUTEX_H_
