// The thread pool behind quern::Offload. A thread is started when a function finds none idle, up to
// a limit, and ends after kOffloadIdleMax without work, measured on the system's clock.
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_OFFLOAD_POOL_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_OFFLOAD_POOL_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/status.h"
#include "scheduler/outside_board.h"
#include "scheduler/waiter.h"

namespace quern::internal {

class OffloadPool {
 public:
  // Returns the turn that waits for the function running on this thread, or null on other threads.
  // The turn's cell, deadline, message and headers do not change in the meantime; everything else in
  // it belongs to its worker.
  static const ScheduledTurn* Offloader() { return offloader_; }
  // Sets the turn and returns the previous one.
  static const ScheduledTurn* SetOffloader(const ScheduledTurn* turn) {
    return std::exchange(offloader_, turn);
  }

  OffloadPool(Environment& environment, int threads_max, size_t queue_max);
  ~OffloadPool();
  OffloadPool(const OffloadPool&) = delete;
  OffloadPool& operator=(const OffloadPool&) = delete;

  // Runs `body` on a thread of the pool for a fiber of this system. Suspends.
  //   CANCELLED           the actor is stopping; `body` is guaranteed not to have run
  //   RESOURCE_EXHAUSTED  all threads are busy and the queue is full
  //   UNAVAILABLE         the system has stopped
  //   UNKNOWN             `body` threw
  Status Run(const std::function<void()>& body);

  // Joins the threads. Call it once every actor has ended, so that nothing runs or waits. Blocks
  // the thread.
  void Stop();

  // Logs a warning, at most once a minute, if a function has waited long for a thread.
  void ReportLongWait(Time now);

  int threads() const;

 private:
  // One call of Run(), on the stack of the fiber that waits for it.
  struct Task {
    const std::function<void()>* body;
    const ScheduledTurn* offloader;
    Status result;
    Waiter done;
    std::shared_ptr<OutsideTask> outside;  // null without a StepDriver
    Time queued{};
  };
  // A thread without work. Lives on that thread's stack.
  struct Idle {
    explicit Idle(Environment* environment) : waiter(environment) {}
    Waiter waiter;
    Task* task = nullptr;  // set before it is woken; null: the pool stops
  };
  using Threads = std::list<std::thread>;

  Status Submit(Task* task);
  bool TakeBack(Task* task);
  // Starts a thread that begins with `task`. Returns false if the operating system refuses.
  bool StartThread(Task* task) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ThreadBody(Threads::iterator self, Task* first);
  Task* NextTask(Threads::iterator self);
  static void RunTask(Task* task);
  void JoinEnded();

  static constinit thread_local const ScheduledTurn* offloader_;

  Environment& environment_;
  const size_t threads_max_;
  const size_t queue_max_;
  mutable absl::Mutex mutex_;
  std::deque<Task*> queue_ ABSL_GUARDED_BY(mutex_);
  std::vector<Idle*> idle_ ABSL_GUARDED_BY(mutex_);  // the thread used last is at the end
  Threads threads_ ABSL_GUARDED_BY(mutex_);
  Threads ended_ ABSL_GUARDED_BY(mutex_);  // threads to be joined
  Time next_report_ ABSL_GUARDED_BY(mutex_) = Time::min();
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_OFFLOAD_POOL_H_
