#include "process/alarm.h"

namespace quern::internal {

Status Alarm::Set(Duration delay, std::function<void()> ring) {
  absl::MutexLock lock(&mutex_);
  if (closed_) return absl::OkStatus();
  if (thread_ == nullptr) {
    auto thread = remoting::AsioIo::Start({.name = thread_name_, .spin = Duration::zero()});
    if (!thread.ok()) return thread.status();
    thread_ = *std::move(thread);
  }
  if (timer_ != 0) thread_->Cancel(timer_);
  timer_ = thread_->PostAfter(delay, std::move(ring));
  return absl::OkStatus();
}

void Alarm::Cancel() {
  absl::MutexLock lock(&mutex_);
  if (thread_ != nullptr && timer_ != 0) thread_->Cancel(std::exchange(timer_, 0));
}

void Alarm::Close() {
  std::unique_ptr<remoting::AsioIo> thread;
  {
    absl::MutexLock lock(&mutex_);
    closed_ = true;
    thread = std::move(thread_);
  }
  if (thread != nullptr) thread->Stop();  // without the lock, which a running function may need
}

}  // namespace quern::internal
