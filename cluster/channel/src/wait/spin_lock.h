// A lock for short sections that never wait. Without contention it costs one atomic instruction.
// A thread that finds it held spins for a moment, and then sleeps (Drepper, "Futexes are tricky",
// mutex 2).
//
// Unlike there, Unlock() reads the word and then writes it, in two steps. A thread that marks itself as
// a sleeper between them loses its wake-up. It therefore watches the word for a moment before it sleeps,
// and its sleep has a timeout, which it needs only if the holder was preempted between the two steps.

#ifndef QUERN_CHANNEL_SRC_WAIT_SPIN_LOCK_H_
#define QUERN_CHANNEL_SRC_WAIT_SPIN_LOCK_H_

#include <atomic>
#include <cstdint>

#include <absl/base/thread_annotations.h>

namespace quern::channel {

class ABSL_LOCKABLE SpinLock {
 public:
  [[gnu::always_inline]] void Lock() ABSL_EXCLUSIVE_LOCK_FUNCTION() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (!TryLock()) [[unlikely]]
      LockContended();
  }
  [[gnu::always_inline]] bool TryLock() ABSL_EXCLUSIVE_TRYLOCK_FUNCTION(true) {
    uint32_t expected = kFree;
    return state_.compare_exchange_strong(expected, kHeld, std::memory_order_acquire,
                                          std::memory_order_relaxed);
  }
  [[gnu::always_inline]] void Unlock() ABSL_UNLOCK_FUNCTION() {
    const bool has_sleepers = state_.load(std::memory_order_relaxed) == kHasSleepers;
    // Release pairs with the acquire of the next holder, which sees what this one has written.
    state_.store(kFree, std::memory_order_release);
    if (has_sleepers) [[unlikely]]
      WakeOne();
  }

 private:
  static constexpr uint32_t kFree = 0;
  static constexpr uint32_t kHeld = 1;
  static constexpr uint32_t kHasSleepers = 2;

  void LockContended();
  void WakeOne();

  std::atomic<uint32_t> state_{kFree};
};

class ABSL_SCOPED_LOCKABLE SpinLockHolder {
 public:
  explicit SpinLockHolder(SpinLock& lock) ABSL_EXCLUSIVE_LOCK_FUNCTION(lock) : lock_(lock) {
    lock_.Lock();
  }
  ~SpinLockHolder() ABSL_UNLOCK_FUNCTION() { lock_.Unlock(); }
  SpinLockHolder(const SpinLockHolder&) = delete;
  SpinLockHolder& operator=(const SpinLockHolder&) = delete;

 private:
  SpinLock& lock_;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WAIT_SPIN_LOCK_H_
