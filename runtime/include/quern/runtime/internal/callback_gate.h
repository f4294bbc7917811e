// A CallbackGate ends callbacks that run on other threads: once Close() has returned, none begins,
// and those that were running have returned. Callbacks may overlap and nest, but must not suspend;
// quern::Gate is for those that do.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_CALLBACK_GATE_H_
#define QUERN_RUNTIME_INTERNAL_CALLBACK_GATE_H_

#include <algorithm>
#include <thread>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/cleanup/cleanup.h>
#include <absl/synchronization/mutex.h>

namespace quern::internal {

class CallbackGate {
 public:
  // Calls `callback`. Returns false, without calling it, if the gate is closed.
  template <typename Callback>
  bool Run(const Callback& callback) {
    const std::thread::id self = std::this_thread::get_id();
    {
      const absl::MutexLock lock(&mutex_);
      if (closed_) return false;
      running_.push_back(self);
    }
    const absl::Cleanup leave = [&] {
      const absl::MutexLock lock(&mutex_);
      running_.erase(std::ranges::find(running_, self));
    };
    callback();
    return true;
  }

  // Closes the gate and blocks the thread until no callback runs. Called from inside a callback it
  // does not wait, because that would be a deadlock. Idempotent.
  void Close() {
    const absl::MutexLock lock(&mutex_);
    closed_ = true;
    if (std::ranges::find(running_, std::this_thread::get_id()) != running_.end()) return;
    const auto idle = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return running_.empty(); };
    mutex_.Await(absl::Condition(&idle));
  }

  bool closed() const {
    const absl::MutexLock lock(&mutex_);
    return closed_;
  }

 private:
  mutable absl::Mutex mutex_;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread::id> running_ ABSL_GUARDED_BY(mutex_);  // one entry per callback
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_CALLBACK_GATE_H_
