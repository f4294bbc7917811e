// Runs the handlers and callbacks of a program one at a time, in order. One thread is enough until a
// job waits: that job gives up its turn, and another thread continues with the queue.
//
// On the I/O thread, a slow handler would delay probes and a waiting one would deadlock. Parallel
// handlers would need locks in every program, and fibers would link the runtime.
//
// Thread-safe. Callers bound what they post.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_HANDLER_QUEUE_H_
#define QUERN_GOSSIP_SRC_MESSAGING_HANDLER_QUEUE_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/executor.h"
#include "quern/support/lifetime.h"

namespace quern::gossip {

class HandlerQueue {
 public:
  // With an executor, jobs run there and no thread is started. That is for simulations, in which a
  // wait runs the executors.
  explicit HandlerQueue(Executor* simulation) : simulation_(simulation) {}
  ~HandlerQueue() { Join(); }

  // Returns false after Close(). A job must not throw.
  bool Post(std::function<void()> job);

  // Calls `wait`. If the caller is a job on a thread of any queue, other jobs run during that call.
  static void Yield(absl::FunctionRef<void()> wait);

  // Returns true if the caller is a job. In a simulation, all code counts as one.
  bool InJob() const;

  // Drops the jobs that have not begun.
  void Close();

  // Returns true after Close(), when all jobs have ended.
  bool finished() const;

  // Closes the queue and joins its threads. A job must not call it. Blocks the thread.
  void Join();

  // Sets a function that is called whenever finished() may have become true.
  void WhenFinished(std::function<void()> notify) { notify_ = std::move(notify); }

 private:
  void Work();
  void WithoutTurn(absl::FunctionRef<void()> wait);
  void EnsureThread() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool TurnIsFree() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return turn_ == std::thread::id(); }
  bool HasWork() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);

  Executor* const simulation_;
  std::function<void()> notify_;
  mutable absl::Mutex mutex_;
  std::deque<std::function<void()>> jobs_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::thread> threads_ ABSL_GUARDED_BY(mutex_);
  std::thread::id turn_ ABSL_GUARDED_BY(mutex_);  // the thread whose job is running
  size_t begun_ ABSL_GUARDED_BY(mutex_) = 0;      // jobs that run or wait
  size_t resuming_ ABSL_GUARDED_BY(mutex_) = 0;   // jobs that want their turn back; they go first
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  // A simulation's executor keeps its jobs, and outlives this object.
  support::Lifetime simulated_jobs_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_HANDLER_QUEUE_H_
