#include "scheduler/waiter.h"

#include <boost/fiber/context.hpp>

#include <optional>
#include <utility>

#include "quern/support/futex.h"
#include "scheduler/admission.h"
#include "scheduler/environment.h"
#include "scheduler/outside_board.h"
#include "scheduler/runnable.h"
#include "scheduler/scheduler.h"
#include "scheduler/step_driver.h"
#include "scheduler/turn_sample.h"
#include "scheduler/waiter_inline.h"
#include "scheduler/worker.h"

namespace quern::internal {

Waiter::Waiter(Environment* environment) : worker_(Worker::Current()), environment_(environment) {}

Waiter::Outcome Waiter::Wait(Time deadline, bool cancellable) {
  return worker_ == nullptr ? WaitOnThread(deadline) : WaitOnFiber(deadline, cancellable);
}

void Waiter::SuspendMeasured(TurnSample& sample) {
  if (!sample.WaitDue()) return parked_->suspend();
  const Clock& clock = worker_->scheduler().clock();
  const Time began = clock.Now();
  parked_->suspend();
  sample.Waited(clock.Now() - began);
}

bool Waiter::Visit(Visitor& visitor) {
  if (parked_ == nullptr || visitor_ != nullptr) return false;
  visitor_ = &visitor;
  worker_->fibers().Add(parked_);
  return true;
}

[[gnu::cold]] void Waiter::ReceiveVisitors() {
  while (visitor_ != nullptr) {
    visitor_->Visit();
    visitor_ = nullptr;
    if (parked_ == nullptr) return;  // the wait has ended since Visit()
    const Runner* const runner = worker_->runners().running();
    if (runner != nullptr && runner->sample != nullptr) {
      SuspendMeasured(*runner->sample);
    } else {
      parked_->suspend();
    }
  }
}

void Waiter::CancelTurn(ScheduledTurn& turn) {
  turn.cancelled = true;
  if (turn.parked_on != nullptr) turn.parked_on->Resume(Outcome::kCancelled);
}

[[gnu::cold]] void Waiter::NoteRefused(ScheduledTurn& turn) {
  constexpr uint8_t kRefusedMax = 100;  // waits of a cancelled turn, which should have returned
  constexpr Duration kRefusedPause = std::chrono::milliseconds(10);
  Worker& worker = *turn.worker;
  if (++turn.ignored % kRefusedMax != 0) return;
  if (turn.ignored == kRefusedMax) worker.scheduler().environment().hooks().OnIgnoredCancel(turn);
  turn.ignored = kRefusedMax;  // from here it counts to the next pause, but logs no more
  if (worker.scheduler().manual_clock()) return;  // a pause would wait for the test
  Waiter pause;
  pause.Wait(TimeAfter(worker.ReadClock(), kRefusedPause));
}

void Waiter::Wake() {
  if (worker_ == nullptr) {
    // The waiter may be destroyed as soon as its thread reads kWoken, so only the word's address is
    // used afterwards. Release pairs with the acquire in WaitOnThread(): the waiter sees what was
    // written before Wake().
    std::atomic<uint32_t>* word = &word_;
    if (word_.fetch_or(kWoken, std::memory_order_release) & kSleeps) support::FutexWake(word);
  } else if (Worker::Current() == worker_) {
    woken_ = true;
    Resume(Outcome::kWoken);
  } else {
    InboxItem::run = &Waiter::OnInbox;
    if (Worker::Current() != nullptr) return worker_->Post(this);
    // Post() notifies the worker after the fiber may have continued and its system stopped. No stop
    // waits for a thread such as that of a state store, so the reference keeps the worker.
    Environment& system = worker_->scheduler().environment();
    system.AddRef();
    worker_->Post(this);
    system.Release();
  }
}

void Waiter::OnInbox(Worker&, InboxItem* item) {
  auto* waiter = static_cast<Waiter*>(item);
  waiter->woken_ = true;
  waiter->Resume(Outcome::kWoken);
}

void Waiter::OnTimer(TimerNode* node) { static_cast<Waiter*>(node)->Resume(Outcome::kTimedOut); }

void Waiter::Resume(Outcome outcome) {
  // Wake(), the timer and a cancellation may all come. The first one resumes the fiber.
  if (parked_ == nullptr) return;
  outcome_ = outcome;
  worker_->timers().Cancel(this);
  boost::fibers::context* const fiber = std::exchange(parked_, nullptr);
  if (visitor_ == nullptr) [[likely]]
    worker_->fibers().Add(fiber);
}

bool Waiter::woken_thread() const { return (word_.load(std::memory_order_acquire) & kWoken) != 0; }

// In a stepped system the waiting thread itself runs the workers.
Waiter::Outcome Waiter::WaitStepping(StepDriver& driver, Time deadline) {
  const auto woken = [this] { return woken_thread(); };
  if (environment_ == nullptr && deadline == kNever) {
    driver.RunUntilCertainly(woken);
    return Outcome::kWoken;
  }
  return driver.RunUntil(woken, deadline) ? Outcome::kWoken : Outcome::kTimedOut;
}

Waiter::Outcome Waiter::WaitOnThread(Time deadline) {
  if (StepDriver* driver = StepDriver::OfThread(); driver != nullptr) {
    return WaitStepping(*driver, deadline);
  }
  const bool timed = deadline != kNever;
  Clock& clock = environment_ != nullptr ? environment_->clock() : SystemClock();
  OutsideTask* const task = OutsideTask::OfThread();
  // The board compares deadlines with the clock that is stepped.
  if (task != nullptr) task->WaitsFor(this, environment_ != nullptr ? deadline : kNever);
  const auto look_again = [this] {
    word_.fetch_or(kLook, std::memory_order_release);
    support::FutexWake(&word_);
  };
  const uint64_t listener = timed ? clock.AddListener(look_again) : 0;
  Outcome outcome = Outcome::kWoken;
  for (;;) {
    const uint32_t word = word_.fetch_and(~kLook, std::memory_order_acquire);
    if (word & kWoken) break;
    std::optional<Duration> timeout;
    if (timed) {
      const Duration left = deadline - clock.Now();
      if (left <= Duration::zero()) {
        outcome = Outcome::kTimedOut;
        break;
      }
      if (listener == 0) timeout = left;  // else: the clock is moved by hand
    }
    // Announce the sleep, so that Wake() knows that it must call the kernel. If a bit was set since
    // the last look, the word is not kSleeps and FutexWait() returns at once.
    uint32_t none = 0;
    word_.compare_exchange_strong(none, kSleeps, std::memory_order_relaxed);
    support::FutexWait(word_, kSleeps, timeout);
  }
  if (listener != 0) clock.RemoveListener(listener);
  if (task != nullptr) task->WaitsFor(nullptr, kNever);
  return outcome;
}

}  // namespace quern::internal
