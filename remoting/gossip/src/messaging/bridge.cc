#include "messaging/bridge.h"

#include "quern/gossip/internal/wait.h"
#include "quern/remoting/streams.h"
#include "quern/runtime/internal/guarded_call.h"

// This module does not link the runtime, so it refers to these two of its functions weakly: they
// are null in a program without actors (quern/runtime/internal/await_call.h).
namespace quern::internal {
[[gnu::weak]] bool OnFiber();
[[gnu::weak]] bool AwaitCall(Duration timeout, const gossip::ArmWake& arm);
}  // namespace quern::internal

namespace quern::gossip {

bool SuspendOrBlock(Duration timeout, const ArmWake& arm) {
  using ::quern::internal::AwaitCall, ::quern::internal::OnFiber;
  if (OnFiber != nullptr && OnFiber()) return AwaitCall(timeout, arm);
  HandlerQueue::Yield([&] { remoting::Streams::BlockThread(timeout, arm); });
  return true;
}

void Wakeups::NotifyAll() {
  std::map<const void*, std::function<void()>> waiters;
  {
    const absl::MutexLock lock(&mutex_);
    ++epoch_;
    waiters.swap(waiters_);
  }
  for (const auto& [key, wake] : waiters) wake();
}

Bridge::Bridge(Executor& executor, const Clock& clock, Logger& logger, WaitFunction simulated_wait)
    : clock_(clock),
      simulated_wait_(std::move(simulated_wait)),
      executor_(executor),
      logger_(&logger),
      handlers_(simulated_wait_ ? &executor : nullptr) {
  handlers_.WhenFinished([this] { handlers_finished_.NotifyAll(); });
}

bool Bridge::WaitOnce(Duration timeout, const ArmWake& arm, WaitKind kind) {
  using ::quern::internal::AwaitCall, ::quern::internal::OnFiber;
  if (simulated_wait_) return simulated_wait_(timeout, arm);
  if (kind == WaitKind::kLong) return SuspendOrBlock(timeout, arm);
  if (OnFiber != nullptr && OnFiber()) {
    if (AwaitCall(timeout, arm)) return true;
    if (kind != WaitKind::kFinal) return false;
  }
  return remoting::Streams::BlockThread(timeout, arm);
}

Status Bridge::Await(Wakeups& wakeups, Time deadline, absl::FunctionRef<bool()> ready,
                     std::string_view what, WaitKind kind) {
  for (;;) {
    uint64_t epoch = 0;  // its address also names this waiter
    {
      const absl::MutexLock lock(&wakeups.mutex_);
      epoch = wakeups.epoch_;
    }
    if (ready()) return absl::OkStatus();
    const Time now = clock_.Now();
    if (now >= deadline) return absl::DeadlineExceededError(std::string(what) + " in time");

    const auto arm = [&](std::function<void()> wake) {
      if (const absl::MutexLock lock(&wakeups.mutex_); wakeups.epoch_ == epoch) {
        wakeups.waiters_[&epoch] = std::move(wake);
        return;
      }
      wake();  // a notification has come since ready() was tried
    };
    const bool continues =
        WaitOnce(deadline == kNever ? Duration::max() : deadline - now, arm, kind);
    const absl::MutexLock lock(&wakeups.mutex_);
    wakeups.waiters_.erase(&epoch);
    if (!continues) {
      return WithReason(absl::CancelledError("the actor was asked to stop"), Reason::kCancelled);
    }
  }
}

void Bridge::Report(std::string_view kind, std::string_view advice, std::string_view detail) {
  const absl::MutexLock lock(&mutex_);
  if (++problems_[std::string(kind)] > 1 || logger_ == nullptr) return;
  logger_->Log(LogLevel::kWarn, advice, {{"problem", kind}, {"detail", detail}});
}

std::map<std::string, uint64_t> Bridge::problems() const {
  const absl::MutexLock lock(&mutex_);
  return problems_;
}

Status Bridge::Guard(absl::FunctionRef<void()> function) {
  const auto thrown = quern::internal::ThrownBy(function);
  if (!thrown.has_value()) return absl::OkStatus();
  Report("exception", "a handler or callback has thrown; catch the exception there", *thrown);
  return absl::UnknownError("the handler threw: " + *thrown);
}

void Bridge::SetStopped(const Status& why) {
  const absl::MutexLock lock(&mutex_);
  stopped_.Update(why);
}

Status Bridge::stopped() const {
  const absl::MutexLock lock(&mutex_);
  return stopped_;
}

void Bridge::FinishHandlers() {
  handlers_.Close();
  if (handlers_.InJob()) return;
  const auto finished = [this] { return handlers_.finished(); };
  Await(handlers_finished_, kNever, finished, {}, WaitKind::kFinal).IgnoreError();
}

void Bridge::Close() {
  handlers_.Join();
  executor_.Stop();
  const absl::MutexLock lock(&mutex_);
  logger_ = nullptr;
}

}  // namespace quern::gossip
