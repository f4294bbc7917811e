// A StoreTask serves one end of a durable channel or topic. It runs on the thread of the store, and
// any thread may wake it. StoreTasks keeps those of a hub, and ends them when the hub stops.

#ifndef QUERN_CHANNEL_SRC_DURABLE_STORE_TASK_H_
#define QUERN_CHANNEL_SRC_DURABLE_STORE_TASK_H_

#include <atomic>
#include <functional>
#include <memory>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "durable/store_link.h"
#include "wait/event_count.h"

namespace quern::durable {

class StoreTask : public std::enable_shared_from_this<StoreTask> {
 public:
  explicit StoreTask(std::shared_ptr<StoreLink> link) : link_(std::move(link)) {}
  virtual ~StoreTask() = default;

  // Returns a function that makes Step() run soon. Any thread may call it, at any time.
  std::function<void()> Waker();

  // Thread-safe.
  bool finished() const { return finished_; }

 protected:
  // Does all that can be done now. It returns true once the end is closed and no call is pending.
  virtual bool Step() = 0;

  // Gives up at once, because the store does not answer. It runs in place of a last Step().
  virtual void Abandon() {}

  // Returns a callback for the store that runs `handler`, and then Step().
  template <typename Handler>
  auto Then(Handler handler) {
    return [self = shared_from_this(), handler = std::move(handler)](auto... result) mutable {
      const absl::MutexLock lock(&self->mutex_);
      if (self->finished_) return;
      handler(std::move(result)...);
      self->Run();
    };
  }

  StoreLink& link() { return *link_; }
  bool stopping() const { return stopping_; }  // the hub stops

 private:
  friend class StoreTasks;

  void Run();

  const std::shared_ptr<StoreLink> link_;
  absl::Mutex mutex_;  // held while a step runs, so that Abandon() can come from another thread
  std::shared_ptr<channel::EventCount> endings_;
  std::atomic<bool> woken_{false};
  std::atomic<bool> stopping_{false};
  std::atomic<bool> finished_{false};
};

// Thread-safe.
class StoreTasks {
 public:
  StoreTasks(std::shared_ptr<DurableStore> store, channel::WaitContext context)
      : link_(std::make_shared<StoreLink>(std::move(store))), context_(std::move(context)) {}

  const std::shared_ptr<StoreLink>& link() const { return link_; }

  // Calls the store through `start`, which gets it and a callback, and waits as AwaitStore().
  template <typename Result, typename Start>
  Result Call(Start start) {
    return AwaitStore<Result>(context_, [&](auto done) {
      link_->With([&](DurableStore& store) { start(store, std::move(done)); });
    });
  }

  // Starts a task.
  //   UNAVAILABLE  Stop() has begun.
  Status Add(const std::shared_ptr<StoreTask>& task);

  // Returns the tasks that have not finished.
  std::vector<std::shared_ptr<StoreTask>> List();

  // Waits until a task has finished, or for `timeout`.
  void AwaitEnd(const StoreTask& task, Duration timeout, bool cancellable = true);

  // Lets the tasks finish for up to kStopWait, and gives up the store. Waits. Idempotent.
  void Stop();

 private:
  const std::shared_ptr<StoreLink> link_;
  const channel::WaitContext context_;
  const std::shared_ptr<channel::EventCount> endings_ = std::make_shared<channel::EventCount>();
  absl::Mutex mutex_;
  std::vector<std::shared_ptr<StoreTask>> tasks_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_STORE_TASK_H_
