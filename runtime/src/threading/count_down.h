// A latch: one thread waits until others have reported that they are done. It waits in monotonic
// time, which setting the system's clock does not change; timeouts of abseil's locks are points in
// wall-clock time.
//
//   CountDown left(3);             // must live until the last Done() has returned
//   if (!left.Await(1s)) ..        // timed out: some are still busy
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_THREADING_COUNT_DOWN_H_
#define QUERN_RUNTIME_SRC_THREADING_COUNT_DOWN_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"
#include "quern/support/futex.h"

namespace quern::internal {

class CountDown {
 public:
  explicit CountDown(size_t count) : left_(static_cast<uint32_t>(count)) {}

  void Done() {
    if (left_.fetch_sub(1, std::memory_order_acq_rel) == 1) support::FutexWakeAll(&left_);
  }

  // Blocks the thread until the count is zero. Returns false after `patience`.
  bool Await(Duration patience) {
    for (;;) {
      const uint32_t left = left_.load(std::memory_order_acquire);
      if (left == 0) return true;
      if (support::FutexWait(left_, left, patience) == support::FutexEnd::kTimedOut) return false;
    }
  }

 private:
  std::atomic<uint32_t> left_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_THREADING_COUNT_DOWN_H_
