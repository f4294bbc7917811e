// The futex system call on a 32-bit atomic word that is private to this process (futex(2)).

#ifndef QUERN_CHANNEL_SRC_WAIT_FUTEX_H_
#define QUERN_CHANNEL_SRC_WAIT_FUTEX_H_

#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::channel {

// Blocks the thread while `word` holds `value`. It may return early, and does so after a minute,
// because the kernel's timer stops while the machine is suspended and deadlines do not.
inline void SleepOn(std::atomic<uint32_t>& word, uint32_t value, Duration timeout) {
  constexpr Duration kSleepMax = std::chrono::minutes(1);
  const auto nanos = std::clamp(timeout, Duration::zero(), kSleepMax).count();
  const timespec relative{.tv_sec = nanos / 1'000'000'000, .tv_nsec = nanos % 1'000'000'000};
  syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, value,
          timeout == Duration::max() ? nullptr : &relative, nullptr, 0);
}

// Wakes one thread. `word` may have been destroyed: the kernel only compares addresses.
inline void WakeSleeper(std::atomic<uint32_t>* word) {
  syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, 1, nullptr, nullptr, 0);
}

// Tells the processor that this thread spins.
inline void PauseProcessor() {
#if defined(__x86_64__)
  __builtin_ia32_pause();
#elif defined(__aarch64__)
  asm volatile("isb");  // `yield` takes no time on a core without hardware threads
#endif
}

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WAIT_FUTEX_H_
