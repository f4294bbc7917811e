// A Monitor is a mutex with a condition for which handlers and plain threads can wait, by the clock of a
// System. The state that it guards is changed in Update() and read in Read() or a condition.
//
// Thread-safe. The functions that it is given must not wait.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_MONITOR_H_
#define QUERN_CLUSTER_SRC_COORDINATION_MONITOR_H_

#include <cstdint>
#include <functional>
#include <map>
#include <stop_token>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"

namespace quern {
class System;
}

namespace quern::cluster {

// The limits of one wait.
struct Patience {
  System& system;
  Time deadline = kNever;
  std::stop_token stop = {};
};

enum class Awaited : uint8_t { kReady, kTimedOut, kCancelled };

class Monitor {
 public:
  // Calls `change`, and makes all waiting callers try their conditions again.
  void Update(absl::FunctionRef<void()> change);

  template <typename Function>
  auto Read(const Function& read) const {
    const absl::MutexLock lock(&mutex_);
    return read();
  }

  // Waits until `ready()`. If that is true at once, the System is not used. Suspends; blocks a plain
  // thread.
  Awaited Await(const Patience& patience, absl::FunctionRef<bool()> ready);

 private:
  mutable absl::Mutex mutex_;
  uint64_t last_sleeper_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, std::function<void()>> sleepers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_MONITOR_H_
