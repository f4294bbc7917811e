// A condition variable for threads whose timeouts follow the monotonic clock. The timeouts of Abseil follow
// the wall clock, and grow when that is set back.
//
// Call both methods with the same mutex held.

#ifndef QUERN_SUPPORT_STEADY_COND_VAR_H_
#define QUERN_SUPPORT_STEADY_COND_VAR_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/support/futex.h"

namespace quern::support {

class SteadyCondVar {
 public:
  // Releases the mutex until SignalAll(), or until `end` on the system's clock. Returns false at once if
  // that time has passed. It may return early, so check the condition again.
  bool WaitUntil(absl::Mutex& mutex, Time end) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    std::optional<Duration> left;
    if (end != kNever && left.emplace(end - SystemClock().Now()) <= Duration::zero()) return false;
    const uint32_t seen = signals_;
    has_waiters_ = true;
    mutex.Unlock();
    FutexWait(signals_, seen, left);
    mutex.Lock();
    return true;
  }

  void SignalAll() {
    if (!std::exchange(has_waiters_, false)) return;
    ++signals_;
    FutexWakeAll(&signals_);
  }

 private:
  std::atomic<uint32_t> signals_ = 0;
  bool has_waiters_ = false;
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_STEADY_COND_VAR_H_
