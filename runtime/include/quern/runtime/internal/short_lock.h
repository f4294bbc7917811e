// A lock for the few instructions that each message spends in a shared queue or table. It is the third mutex
// of Drepper, "Futexes Are Tricky": two inlined atomic instructions unless threads collide. Debian's
// absl::Mutex makes two calls into a shared library that is built with debugging checks.
//
// Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_SHORT_LOCK_H_
#define QUERN_RUNTIME_INTERNAL_SHORT_LOCK_H_

#include <atomic>

#include <absl/base/thread_annotations.h>

namespace quern::internal {

class ABSL_LOCKABLE ShortLock {
 public:
  class ABSL_SCOPED_LOCKABLE Holder {
   public:
    explicit Holder(ShortLock& lock) ABSL_EXCLUSIVE_LOCK_FUNCTION(lock) : lock_(lock) {
      lock_.Lock();
    }
    ~Holder() ABSL_UNLOCK_FUNCTION() { lock_.Unlock(); }
    Holder(const Holder&) = delete;
    Holder& operator=(const Holder&) = delete;

   private:
    ShortLock& lock_;
  };

  void Lock() {
    int free = kFree;
    if (!state_.compare_exchange_strong(free, kHeld, std::memory_order_acquire)) Wait();
  }
  void Unlock() {
    // Sequentially consistent, so that notify_one() sees a thread that is about to sleep.
    if (state_.exchange(kFree) == kAwaited) Notify();
  }

 private:
  // These stand apart, because GCC does not inline a function that contains them.
  [[gnu::noinline]] void Wait() {
    while (state_.exchange(kAwaited) != kFree) state_.wait(kAwaited);
  }
  [[gnu::noinline]] void Notify() { state_.notify_one(); }

  static constexpr int kFree = 0;
  static constexpr int kHeld = 1;
  static constexpr int kAwaited = 2;

  std::atomic<int> state_ = kFree;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SHORT_LOCK_H_
