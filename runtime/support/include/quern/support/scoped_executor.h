// A ScopedExecutor passes closures on to another executor until it is stopped. Closures that wait
// then are dropped, so they may point to objects that end after Stop(). Callbacks of other threads
// share it, because they may outlive those objects and the other executor.
//
//   const auto scoped = std::make_shared<ScopedExecutor>(executor);
//   store.Flush(scoped->Wrap<Status>([this](const Status& flushed) { OnFlushed(flushed); }));
//   scoped->Stop();
//
// Thread-safe.

#ifndef QUERN_SUPPORT_SCOPED_EXECUTOR_H_
#define QUERN_SUPPORT_SCOPED_EXECUTOR_H_

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/executor.h"
#include "quern/support/lifetime.h"

namespace quern::support {

class ScopedExecutor final : public Executor, public std::enable_shared_from_this<ScopedExecutor> {
 public:
  // `executor` must live until Stop().
  explicit ScopedExecutor(Executor& executor) : executor_(executor) {}

  // Each of these holds the lock, so that no thread is inside the other executor after Stop().
  void Post(Closure closure) override {
    const absl::MutexLock lock(&mutex_);
    if (!stopped_) executor_.Post(lifetime_.Guard(std::move(closure)));
  }
  TimerId PostAfter(Duration delay, Closure closure) override {
    const absl::MutexLock lock(&mutex_);
    return stopped_ ? kNoTimer : executor_.PostAfter(delay, lifetime_.Guard(std::move(closure)));
  }
  bool Cancel(TimerId id) override {
    const absl::MutexLock lock(&mutex_);
    return !stopped_ && executor_.Cancel(id);
  }
  bool IsCallerSerialized() const override {
    const absl::MutexLock lock(&mutex_);
    return stopped_ || executor_.IsCallerSerialized();
  }

  // Like Post(), but a later Stop() does not drop `closure`, which saves an allocation.
  void PostUnguarded(Closure closure) {
    const absl::MutexLock lock(&mutex_);
    if (!stopped_) executor_.Post(std::move(closure));
  }

  // Returns a callback for any thread, which runs `then` on the executor. A shared_ptr must own this.
  template <typename Result>
  std::function<void(Result)> Wrap(std::function<void(const Result&)> then) {
    return [self = shared_from_this(), then = std::move(then)](Result result) {
      self->Post([then, result = std::move(result)] { then(result); });
    };
  }

  // Does not wait for a closure that is running: call it on the executor, or stop that one too.
  void Stop() {
    const absl::MutexLock lock(&mutex_);
    stopped_ = true;
    lifetime_.End();
  }
  bool stopped() const { return stopped_; }

 private:
  static constexpr TimerId kNoTimer = ~TimerId{0};

  Executor& executor_;
  mutable absl::Mutex mutex_;
  std::atomic<bool> stopped_{false};
  Lifetime lifetime_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_SCOPED_EXECUTOR_H_
