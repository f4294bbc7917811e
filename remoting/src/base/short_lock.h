// A lock for the few instructions that each message spends in a shared queue. It is the third mutex
// of Drepper, "Futexes Are Tricky": two inlined atomic instructions unless threads collide. Debian's
// absl::Mutex makes two calls into a shared library that is built with debugging checks.

#ifndef QUERN_REMOTING_SRC_BASE_SHORT_LOCK_H_
#define QUERN_REMOTING_SRC_BASE_SHORT_LOCK_H_

#include <atomic>

#include <absl/base/thread_annotations.h>

namespace quern::remoting {

class ABSL_LOCKABLE ShortLock {
 public:
  class ABSL_SCOPED_LOCKABLE Holder {
   public:
    explicit Holder(ShortLock& lock) ABSL_EXCLUSIVE_LOCK_FUNCTION(lock) : state_(lock.state_) {
      int free = kFree;
      if (state_.compare_exchange_strong(free, kHeld, std::memory_order_acquire)) return;
      while (state_.exchange(kAwaited) != kFree) state_.wait(kAwaited);
    }
    ~Holder() ABSL_UNLOCK_FUNCTION() {
      // Sequentially consistent, so that notify_one() sees a thread that is about to sleep.
      if (state_.exchange(kFree) == kAwaited) state_.notify_one();
    }
    Holder(const Holder&) = delete;
    Holder& operator=(const Holder&) = delete;

   private:
    std::atomic<int>& state_;
  };

 private:
  static constexpr int kFree = 0;
  static constexpr int kHeld = 1;
  static constexpr int kAwaited = 2;

  std::atomic<int> state_ = kFree;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_BASE_SHORT_LOCK_H_
