#include "scheduler/watchdog.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "base/short_name.h"
#include "memory/heap.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/lifecycle_events.h"
#include "quern/runtime/logger.h"
#include "scheduler/environment.h"
#include "scheduler/offload_pool.h"
#include "scheduler/own_thread.h"
#include "scheduler/scheduler.h"
#include "scheduler/thread_stack.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern::internal {

Watchdog::Watchdog(Environment* environment, Duration limit, std::vector<std::thread>* threads)
    : environment_(environment),
      limit_(limit),
      threads_(threads),
      seen_(threads->size()),
      thread_([this] { Body(); }) {}

Watchdog::~Watchdog() {
  {
    absl::MutexLock lock(&mutex_);
    mutex_.Await(absl::Condition(+[](Waiter** stop) { return *stop != nullptr; }, &stop_));
    stop_->Wake();
  }
  thread_.join();
}

void Watchdog::Body() {
  // This thread calls the logger and the subscriptions of the user.
  const OwnThread own(*environment_, /*worker=*/nullptr);
  Waiter stop(environment_);
  {
    absl::MutexLock lock(&mutex_);
    stop_ = &stop;
  }
  for (;;) {
    Look();
    const Time next_look = TimeAfter(environment_->clock().Now(), limit_ / kLooksPerLimit);
    if (stop.Wait(next_look) == Waiter::Outcome::kWoken) return;
  }
}

void Watchdog::Look() {
  const Time now = environment_->clock().Now();
  const auto workers = environment_->scheduler().workers();
  seen_.resize(workers.size());
  for (size_t i = 0; i < seen_.size(); ++i) {
    Worker& worker = *workers[i];
    Seen& seen = seen_[i];
    const uint32_t beat = worker.counts().beat();
    if (worker.idle_loop().idle() || beat != seen.beat || seen.looks == 0) {
      seen = {.beat = beat, .since = now, .looks = 1};
      continue;
    }
    // Count the looks as well: a manual clock, or one on a machine that slept, may pass the limit
    // at once.
    if (++seen.looks > kLooksPerLimit && !seen.reported && now - seen.since >= limit_) {
      AskWhatItDoes(worker, &seen, now);
    }
  }
  const size_t held =
      static_cast<size_t>(std::ranges::count_if(seen_, [](const Seen& seen) { return seen.held; }));
  // A spare worker that is blocked counts too: it needs another one to replace it.
  const size_t count = environment_->scheduler().worker_count();
  environment_->scheduler().KeepSpares(held < count ? 0 : static_cast<int>(held - count + 1));
  environment_->scheduler().depot().TrimAfterBurst();
  DecayHeap();
  environment_->schedulers().offload_pool().ReportLongWait(now);
  LookAtStop(now);
  looks_.fetch_add(1, std::memory_order_release);
}

void Watchdog::LookAtStop(Time now) {
  constexpr Duration kStopReportEvery = std::chrono::seconds(10);
  const std::string hook = running_hook();
  if (!environment_->stopping() && hook.empty()) return;
  if (now >= stop_report_at_) SayWhatStopWaitsFor(hook);
  if (now >= stop_report_at_ || stop_report_at_ == kNever) stop_report_at_ = now + kStopReportEvery;
}

void Watchdog::SayWhatStopWaitsFor(const std::string& hook) {
  if (hook.empty()) return environment_->hooks().LogWhatStopWaitsFor();
  // The library's own hooks have a budget, and their names say what they wait for.
  if (constexpr std::string_view kOwn = "quern: "; hook.starts_with(kOwn)) {
    return environment_->logger().Log(LogLevel::kWarn, "the stop takes long",
                                      {{"waits_for", hook.substr(kOwn.size())}});
  }
  environment_->logger().Log(
      LogLevel::kWarn, "the stop waits for a shutdown hook that does not return", {{"hook", hook}});
}

void Watchdog::NoteHook(std::string_view name) {
  absl::MutexLock lock(&mutex_);
  hook_ = name;
}

std::string Watchdog::running_hook() const {
  absl::MutexLock lock(&mutex_);
  return hook_;
}

void Watchdog::AskWhatItDoes(Worker& worker, Seen* seen, Time now) {
  constexpr int kUnansweredMax = 5;  // looks at a worker whose thread does not answer
  std::thread& thread = (*threads_)[static_cast<size_t>(worker.index())];
  const ThreadStack stack = CaptureStack(worker, thread.native_handle());
  const bool answered = !stack.text.empty();
  // Its thread may have no core at this moment, or may block signals for good.
  if (!answered && ++seen->unanswered < kUnansweredMax) return;
  if (answered && !stack.cell) {
    // Between two turns there is no handler to report: the worker frees stacks, for example, or its
    // thread had no core. The next turn may have begun since without a change of the beat.
    *seen = {.beat = seen->beat, .since = now, .looks = 1};
    return;
  }
  seen->reported = true;
  seen->held = true;
  Report(worker, stack, now - seen->since);
}

// A mutex that a suspended handler holds blocks every worker that wants it, so moving the work to
// another thread would not help.
std::string Watchdog::AdviceFor(const ThreadStack& stack) {
  if (stack.WaitsForFuture()) {
    return "it waits for a std::future. That of AskFuture() may never be ready there, because the "
           "worker's timers stand still: use Ref::Ask() in a handler, and quern::Offload for "
           "others";
  }
  if (!stack.WaitsForLock()) {
    return "what blocks a thread belongs into quern::Offload. The signal that has read this stack "
           "ends a poll(), a sleep() or a socket call with a timeout early, with EINTR";
  }
  std::vector<Worker*> workers;
  for (const auto& worker : environment_->scheduler().workers()) workers.push_back(worker.get());
  const LockHolder holder = FindLockHolder(stack, workers, *threads_);
  std::string by = "perhaps a handler that waits (Ask, Sleep) with the lock in its hands";
  if (holder.cell) {
    by = holder.cell->Path() + ", which waits";
    if (!holder.message.empty()) {
      absl::StrAppend(&by, " in On(", std::string(ShortName(holder.message)), ")");
    }
    by += " and holds it meanwhile";
  }
  return "it waits for a lock. Its holder: " + by +
         ". Release a std::mutex or absl::Mutex before Ask() and Sleep(), or use quern::FiberMutex";
}

void Watchdog::Report(const Worker& worker, const ThreadStack& stack, Duration held) {
  WorkerHeld event{.path = stack.cell ? stack.cell->Path() : std::string(),
                   .message = std::string(stack.message),
                   .worker = worker.index(),
                   .held = held,
                   .stack = stack.text,
                   .at = environment_->clock().Now()};
  environment_->logger().Log(
      LogLevel::kWarn,
      "a handler holds its worker: handlers that wait there and timers stand still",
      {{"actor", event.path},
       {"message", event.message},
       {"worker", event.worker},
       {"held_ms", std::chrono::duration_cast<std::chrono::milliseconds>(held).count()},
       {"advice", AdviceFor(stack)},
       {"stack", event.stack}});
  environment_->events().Publish(std::move(event));
}

}  // namespace quern::internal
