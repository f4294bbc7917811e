// An executor that passes closures on to another one until it is stopped. Closures that wait then are
// dropped, so they may point to objects that end after Stop(). Callbacks of other threads share it,
// because they may outlive those objects and the other executor.
//
//   mirror.Flush(term, executor->Wrap<Status>([this](const Status& flushed) { OnFlushed(flushed); }));
//
// Thread-safe.

#ifndef QUERN_DATACENTER_SRC_BASE_STOPPABLE_EXECUTOR_H_
#define QUERN_DATACENTER_SRC_BASE_STOPPABLE_EXECUTOR_H_

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/executor.h"

namespace quern::datacenter {

class StoppableExecutor final : public Executor,
                                public std::enable_shared_from_this<StoppableExecutor> {
 public:
  // `executor` must live until Stop().
  explicit StoppableExecutor(Executor& executor) : executor_(executor) {}

  // Each of these holds the lock, so that no thread is inside the other executor after Stop().
  void Post(Closure closure) override {
    absl::MutexLock lock(&mutex_);
    if (!stopped_) executor_.Post(UnlessStopped(std::move(closure)));
  }
  TimerId PostAfter(Duration delay, Closure closure) override {
    absl::MutexLock lock(&mutex_);
    return stopped_ ? kNoTimer : executor_.PostAfter(delay, UnlessStopped(std::move(closure)));
  }
  bool Cancel(TimerId id) override {
    absl::MutexLock lock(&mutex_);
    return !stopped_ && executor_.Cancel(id);
  }

  // Returns a callback for any thread, which runs `then` on the executor.
  template <typename Result>
  std::function<void(Result)> Wrap(std::function<void(const Result&)> then) {
    return [self = shared_from_this(), then = std::move(then)](Result result) {
      self->Post([then, result = std::move(result)] { then(result); });
    };
  }

  // Executor only.
  void Stop() {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
  }
  bool stopped() const { return stopped_; }

 private:
  static constexpr TimerId kNoTimer = ~TimerId{0};

  Closure UnlessStopped(Closure closure) {
    return [self = shared_from_this(), closure = std::move(closure)] {
      if (!self->stopped_) closure();
    };
  }

  Executor& executor_;
  absl::Mutex mutex_;
  std::atomic<bool> stopped_{false};
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_BASE_STOPPABLE_EXECUTOR_H_
