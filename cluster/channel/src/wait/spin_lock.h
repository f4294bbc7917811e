// A lock for short sections that never wait. Without contention it costs two atomic instructions.
// A thread that finds it held spins for a moment, and then sleeps (Drepper, "Futexes are tricky",
// mutex 2).

#ifndef QUERN_CHANNEL_SRC_WAIT_SPIN_LOCK_H_
#define QUERN_CHANNEL_SRC_WAIT_SPIN_LOCK_H_

#include <atomic>
#include <cstdint>

#include <absl/base/thread_annotations.h>

namespace quern::channel {

class ABSL_LOCKABLE SpinLock {
 public:
  void Lock() ABSL_EXCLUSIVE_LOCK_FUNCTION() {
    if (!TryLock()) LockContended();
  }
  void Unlock() ABSL_UNLOCK_FUNCTION() {
    // Release pairs with the acquire of the next holder, which sees what this one has written.
    if (state_.exchange(kFree, std::memory_order_release) == kHasSleepers) WakeOne();
  }

 private:
  static constexpr uint32_t kFree = 0;
  static constexpr uint32_t kHeld = 1;
  static constexpr uint32_t kHasSleepers = 2;

  bool TryLock() {
    uint32_t expected = kFree;
    return state_.compare_exchange_strong(expected, kHeld, std::memory_order_acquire,
                                          std::memory_order_relaxed);
  }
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
