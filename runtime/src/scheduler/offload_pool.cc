#include "scheduler/offload_pool.h"

#include <system_error>

#include <absl/strings/str_cat.h>

#include "base/describe_exception.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/offload.h"
#include "quern/runtime/outside_work.h"
#include "scheduler/admission.h"
#include "scheduler/call_keys.h"
#include "scheduler/environment.h"
#include "scheduler/output_gate.h"
#include "scheduler/own_thread.h"
#include "scheduler/runnable.h"
#include "scheduler/scheduler.h"
#include "scheduler/thread_headers.h"
#include "scheduler/worker.h"
#include "threading/signal_stack.h"

namespace quern::internal {
namespace {

constexpr Duration kLongWait = std::chrono::seconds(2);
constexpr Duration kReportEvery = std::chrono::minutes(1);

// Runs `body` on a plain thread, where no fiber is unwound. Returns what it throws as a Status.
Status RunHere(const std::function<void()>& body) {
  try {
    body();
  } catch (...) {
    return DescribeException(std::current_exception(), "an offloaded function");
  }
  return absl::OkStatus();
}

}  // namespace

constinit thread_local const ScheduledTurn* OffloadPool::offloader_ = nullptr;

Status RunOffloaded(const std::function<void()>& body) {
  Worker* worker = Worker::Current();
  if (worker == nullptr) return RunHere(body);
  if (Status ready = AwaitOtherWork(); !ready.ok()) return ready;
  return worker->scheduler().environment().schedulers().offload_pool().Run(body);
}

OffloadPool::OffloadPool(Environment& environment, int threads_max, size_t queue_max)
    : environment_(environment),
      threads_max_(static_cast<size_t>(threads_max)),
      queue_max_(queue_max) {}

OffloadPool::~OffloadPool() { Stop(); }

Status OffloadPool::Run(const std::function<void()>& body) {
  Task task{&body, CurrentScheduledTurn(), {}, Waiter(), OutsideWork().task()};
  if (Status submitted = Submit(&task); !submitted.ok()) return submitted;
  if (task.done.Wait(kNever, /*cancellable=*/true) != Waiter::Outcome::kWoken) {
    // Once a thread has begun `body`, the caller must wait for it: `body` uses the caller's frame.
    if (TakeBack(&task)) {
      return Admission::WhyCancelled("offload: the actor is stopping; the function has not run");
    }
    task.done.Wait();
  }
  return std::move(task.result);
}

void OffloadPool::ReportLongWait(Time now) {
  size_t waiting = 0;
  {
    absl::MutexLock lock(&mutex_);
    if (queue_.empty() || now - queue_.front()->queued < kLongWait || now < next_report_) return;
    next_report_ = now + kReportEvery;
    waiting = queue_.size();
  }
  environment_.logger().Log(
      LogLevel::kWarn, "all threads for Offload() are busy, and functions wait",
      {{"threads", threads()},
       {"waiting", waiting},
       {"advice", "Give the calls that block a timeout, or raise offload_threads."}});
}

Status OffloadPool::Submit(Task* task) {
  JoinEnded();
  Idle* idle = nullptr;
  {
    absl::MutexLock lock(&mutex_);
    if (stopping_) return StopError("offload: the system has stopped");
    if (!idle_.empty()) {
      idle = idle_.back();
      idle_.pop_back();
      idle->task = task;
    } else if (threads_.size() < threads_max_ && StartThread(task)) {
      // It runs the task.
    } else if (threads_.empty()) {
      return absl::ResourceExhaustedError(
          "offload: no thread can be started; see ulimit -u and the container's limits");
    } else if (queue_.size() < queue_max_) {
      task->queued = environment_.clock().Now();
      queue_.push_back(task);
    } else {
      return absl::ResourceExhaustedError(
          absl::StrCat("offload: ", threads_.size(), " threads are busy and ", queue_max_,
                       " functions wait; see SystemOptions::offload_threads"));
    }
  }
  if (idle != nullptr) idle->waiter.Wake();
  return absl::OkStatus();
}

bool OffloadPool::TakeBack(Task* task) {
  absl::MutexLock lock(&mutex_);
  return std::erase(queue_, task) != 0;
}

bool OffloadPool::StartThread(Task* task) {
  const auto self = threads_.emplace(threads_.begin());
  try {
    *self = std::thread([this, self, task] { ThreadBody(self, task); });
  } catch (const std::system_error&) {
    // EAGAIN: no memory for its stack, or too many threads. Stop() waits for an empty list.
    threads_.erase(self);
    return false;
  }
  return true;
}

void OffloadPool::ThreadBody(Threads::iterator self, Task* first) {
  const OwnThread own(environment_, /*worker=*/nullptr);
  const SignalStack signal_stack;
  for (Task* task = first; task != nullptr; task = NextTask(self)) RunTask(task);
}

void OffloadPool::RunTask(Task* task) {
  const std::shared_ptr<OutsideTask> outside = std::move(task->outside);  // ends behind Wake()
  OutsideTask::SetOfThread(outside.get());
  SetOffloader(task->offloader);
  ThreadHeaders::Set(task->offloader == nullptr ? nullptr : &task->offloader->headers);
  task->result = RunHere(*task->body);
  ThreadHeaders::Set(nullptr);
  SetOffloader(nullptr);
  OutsideTask::SetOfThread(nullptr);
  task->done.Wake();
}

// Waits for the next task. Returns null if the thread has been idle for long or if the pool stops.
//
// The thread then moves to ended_ under the same lock under which it decides to end. If it still
// counted in threads_ afterwards, Submit() could queue a task for it that no thread would take.
// A thread cannot join itself: the next Submit() or Stop() does.
OffloadPool::Task* OffloadPool::NextTask(Threads::iterator self) {
  Idle idle(&environment_);
  {
    absl::MutexLock lock(&mutex_);
    if (!queue_.empty()) {
      Task* task = queue_.front();
      queue_.pop_front();
      return task;
    }
    if (stopping_) {
      ended_.splice(ended_.begin(), threads_, self);
      return nullptr;
    }
    idle_.push_back(&idle);
  }
  if (idle.waiter.Wait(environment_.clock().Now() + kOffloadIdleMax) != Waiter::Outcome::kWoken) {
    {
      absl::MutexLock lock(&mutex_);
      if (std::erase(idle_, &idle) != 0) {
        ended_.splice(ended_.begin(), threads_, self);
        return nullptr;
      }
    }
    idle.waiter.Wait();  // Submit() or Stop() has just taken it: Wake() will come
  }
  if (idle.task == nullptr) {
    absl::MutexLock lock(&mutex_);
    ended_.splice(ended_.begin(), threads_, self);
  }
  return idle.task;
}

void OffloadPool::JoinEnded() {
  Threads ended;
  {
    absl::MutexLock lock(&mutex_);
    ended.swap(ended_);
  }
  for (std::thread& thread : ended) thread.join();
}

void OffloadPool::Stop() {
  std::vector<Idle*> idle;
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
    idle.swap(idle_);
  }
  for (Idle* one : idle) one->waiter.Wake();
  {
    absl::MutexLock lock(&mutex_);
    mutex_.Await(absl::Condition(+[](Threads* threads) { return threads->empty(); }, &threads_));
  }
  JoinEnded();
}

int OffloadPool::threads() const {
  absl::MutexLock lock(&mutex_);
  return static_cast<int>(threads_.size());
}

}  // namespace quern::internal
