#include "messaging/handler_queue.h"

#include <system_error>
#include <utility>

#include "quern/gossip/message_limits.h"

namespace quern::gossip {
namespace {

thread_local HandlerQueue* own_queue = nullptr;  // the queue that this thread serves

}  // namespace

bool HandlerQueue::Post(std::function<void()> job) {
  const absl::MutexLock lock(&mutex_);
  if (closed_) return false;
  if (simulation_ != nullptr) {
    simulation_->Post(simulated_jobs_.Guard(std::move(job)));
    return true;
  }
  jobs_.push_back(std::move(job));
  EnsureThread();
  return true;
}

void HandlerQueue::EnsureThread() {
  if (jobs_.empty() || !TurnIsFree() || begun_ < threads_.size()) return;
  if (threads_.size() >= limits::kWaitingHandlersMax) return;
  try {
    threads_.emplace_back([this] { Work(); });
  } catch (const std::system_error&) {
    return;  // the job stays in the queue, for a thread that becomes free or for the next Post()
  }
}

bool HandlerQueue::HasWork() const {
  return closed_ || (!jobs_.empty() && TurnIsFree() && resuming_ == 0);
}

void HandlerQueue::Work() {
  own_queue = this;
  mutex_.Lock();
  for (;;) {
    mutex_.Await(absl::Condition(this, &HandlerQueue::HasWork));
    if (closed_) break;
    std::function<void()> job = std::move(jobs_.front());
    jobs_.pop_front();
    turn_ = std::this_thread::get_id();
    ++begun_;
    mutex_.Unlock();
    job();
    job = nullptr;  // its captures may take locks when they are destroyed
    mutex_.Lock();
    --begun_;
    turn_ = {};
  }
  mutex_.Unlock();
  if (notify_) notify_();
}

void HandlerQueue::Yield(absl::FunctionRef<void()> wait) {
  own_queue != nullptr && own_queue->InJob() ? own_queue->WithoutTurn(wait) : wait();
}

void HandlerQueue::WithoutTurn(absl::FunctionRef<void()> wait) {
  {
    const absl::MutexLock lock(&mutex_);
    turn_ = {};
    EnsureThread();
  }
  wait();
  const absl::MutexLock lock(&mutex_);
  ++resuming_;
  mutex_.Await(absl::Condition(this, &HandlerQueue::TurnIsFree));
  --resuming_;
  turn_ = std::this_thread::get_id();
}

bool HandlerQueue::InJob() const {
  const absl::MutexLock lock(&mutex_);
  return simulation_ != nullptr || turn_ == std::this_thread::get_id();
}

void HandlerQueue::Close() {
  std::deque<std::function<void()>> dropped;  // destroyed after the lock
  const absl::MutexLock lock(&mutex_);
  closed_ = true;
  simulated_jobs_.End();
  dropped.swap(jobs_);
}

bool HandlerQueue::finished() const {
  const absl::MutexLock lock(&mutex_);
  return closed_ && begun_ == 0;
}

void HandlerQueue::Join() {
  Close();
  std::vector<std::thread> threads;
  {
    const absl::MutexLock lock(&mutex_);
    threads.swap(threads_);
  }
  for (std::thread& thread : threads) thread.join();
}

}  // namespace quern::gossip
