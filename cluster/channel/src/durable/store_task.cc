#include "durable/store_task.h"

#include "quern/runtime/internal/cause.h"

namespace quern::durable {

std::function<void()> StoreTask::Waker() {
  return [weak = weak_from_this()] {
    const std::shared_ptr<StoreTask> task = weak.lock();
    if (task == nullptr || task->woken_.exchange(true)) return;
    task->link_->After({}, task->Then([raw = task.get()] { raw->woken_ = false; }));
  };
}

void StoreTask::Run() {
  if (endings_ == nullptr || !Step()) return;
  finished_ = true;
  endings_->NotifyAll();
}

Status StoreTasks::Add(const std::shared_ptr<StoreTask>& task) {
  {
    const absl::MutexLock lock(&mutex_);
    if (stopped_) return internal::StopError("the hub has stopped");
    std::erase_if(tasks_, [](const auto& old) { return old->finished(); });
    tasks_.push_back(task);
    const absl::MutexLock task_lock(&task->mutex_);
    task->endings_ = endings_;
  }
  link_->After({}, task->Then([] {}));
  return absl::OkStatus();
}

std::vector<std::shared_ptr<StoreTask>> StoreTasks::List() {
  const absl::MutexLock lock(&mutex_);
  std::erase_if(tasks_, [](const auto& task) { return task->finished(); });
  return tasks_;
}

void StoreTasks::AwaitEnd(const StoreTask& task, Duration timeout, bool cancellable) {
  endings_->Await(
      context_, context_.DeadlineAfter(timeout), [&] { return task.finished(); }, cancellable);
}

void StoreTasks::Stop() {
  std::vector<std::shared_ptr<StoreTask>> tasks;
  {
    const absl::MutexLock lock(&mutex_);
    stopped_ = true;
    tasks.swap(tasks_);
  }
  for (const auto& task : tasks) {
    task->stopping_ = true;
    task->Waker()();
  }
  const Time deadline = context_.DeadlineAfter(durable_limits::kStopWait);
  for (const auto& task : tasks) {
    AwaitEnd(*task, deadline - context_.Now(), /*cancellable=*/false);
    const absl::MutexLock lock(&task->mutex_);
    if (!task->finished_.exchange(true)) task->Abandon();
  }
  link_->Close();
}

}  // namespace quern::durable
