#include "server/thread_pool.h"

#include <pthread.h>

#include <system_error>
#include <utility>

namespace quern::http {

bool ThreadPool::Post(std::function<void()> work, bool always) {
  const absl::MutexLock lock(&mutex_);
  const size_t functions = busy_ + waiting_.size();
  if (stopped_ || (!always && functions >= options_.threads_max + options_.waiting_max))
    return false;
  if (functions >= threads_.size() && threads_.size() < options_.threads_max) {
    try {
      threads_.emplace_back([this] { Run(); });
    } catch (const std::system_error&) {
      if (threads_.empty()) return false;
    }
  }
  waiting_.push_back(std::move(work));
  changed_.Signal();
  return true;
}

void ThreadPool::Run() {
  pthread_setname_np(pthread_self(), options_.name.c_str());
  const absl::MutexLock lock(&mutex_);
  for (;;) {
    while (waiting_.empty() && !stopped_) changed_.Wait(&mutex_);
    if (stopped_) return;
    std::function<void()> work = std::move(waiting_.front());
    waiting_.pop_front();
    ++busy_;
    mutex_.Unlock();
    std::exchange(work, nullptr)();
    mutex_.Lock();
    --busy_;
  }
}

void ThreadPool::Stop() {
  std::deque<std::function<void()>> dropped;
  std::vector<std::thread> threads;
  {
    const absl::MutexLock lock(&mutex_);
    stopped_ = true;
    dropped.swap(waiting_);
    threads.swap(threads_);
    changed_.SignalAll();
  }
  for (std::thread& thread : threads) thread.join();
}

}  // namespace quern::http
