#include "scheduler/worker_algorithm.h"

#include <utility>

#include "memory/fiber_stack.h"
#include "scheduler/idle_stack.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {

void WorkerAlgorithm::awakened(Context* context) noexcept {
  if (context->is_context(boost::fibers::type::dispatcher_context)) {
    dispatcher_ = context;
  } else {
    worker_.fibers().Add(context);
  }
}

WorkerAlgorithm::Context* WorkerAlgorithm::pick_next() noexcept {
  RunnerPool& runners = worker_.runners();
  Runner* leaving = runners.running();
  Context* active = leaving != nullptr ? leaving->context : Context::active();
  worker_.tells().End();  // for a handler that suspends in one of Boost's own primitives
  Context* next = Pick(active);
  if (next == nullptr || next == active) return next;
  auto* runner = static_cast<Runner*>(next->get_properties());
  if constexpr (!kBoostKeepsExceptionState) SwitchExceptionState(active, runner);
  runners.SetRunning(runner);
  worker_.counts().Beat();
  if (UnderAddressSanitizer()) [[unlikely]] {
    NoteSwitch(SanitizedStackOf(leaving), SanitizedStackOf(runner));
  }
  return next;
}

// Chooses the next fiber: woken ones first, for they have waited longest, then an idle runner if
// cells wait. After kWokenStreakMax woken fibers in a row a runner goes first, so that they cannot
// starve the queue.
[[gnu::always_inline]] inline WorkerAlgorithm::Context* WorkerAlgorithm::Pick(Context* active) {
  // Never returns the fiber that is suspending: Boost.Context cannot resume a fiber into itself.
  if (++picks_ >= kDispatchEvery || worker_.fibers().dispatch_due()) {
    if (Context* dispatcher = TakeDispatcher(); dispatcher != nullptr) {
      picks_ = 0;
      return dispatcher;
    }
  }
  if (woken_streak_ >= kWokenStreakMax && !worker_.queue().empty()) {
    woken_streak_ = 0;
    if (Context* runner = worker_.runners().TakeIdle(active); runner != nullptr) return runner;
  }
  if (Context* woken = worker_.fibers().Take(active); woken != nullptr) {
    ++woken_streak_;
    return woken;
  }
  woken_streak_ = 0;
  if (!worker_.queue().empty()) {
    if (Context* runner = worker_.runners().TakeIdle(active); runner != nullptr) return runner;
  }
  return TakeDispatcher();
}

WorkerAlgorithm::Context* WorkerAlgorithm::TakeDispatcher() {
  // Withdraw the request before the dispatcher runs: one that comes during its run leads to another
  // run.
  if (dispatcher_ != nullptr) worker_.fibers().TakeDispatchRequest();
  return std::exchange(dispatcher_, nullptr);
}

[[gnu::always_inline]] inline void WorkerAlgorithm::SwitchExceptionState(Context* active,
                                                                         Runner* next) {
  ExceptionState& thread = *exceptions_;
  if (thread.caught != nullptr || thread.uncaught != 0) [[unlikely]] {
    // The main fiber and the dispatcher never suspend inside a catch block.
    if (auto* out = static_cast<Runner*>(active->get_properties()); out != nullptr) {
      out->exceptions = std::exchange(thread, {});
    }
  }
  if (next != nullptr && (next->exceptions.caught != nullptr || next->exceptions.uncaught != 0))
      [[unlikely]] {
    thread = std::exchange(next->exceptions, {});
  }
}

bool WorkerAlgorithm::has_ready_fibers() const noexcept {
  return worker_.idle_loop().HasReadyFiber();
}

void WorkerAlgorithm::suspend_until(const std::chrono::steady_clock::time_point& limit) noexcept {
  // Either withdraw the request and return, or sleep. To withdraw it and sleep would lose a
  // wake-up.
  if (!worker_.fibers().TakeDispatchRequest()) idle_stack_.Run(limit);
}

void WorkerAlgorithm::notify() noexcept {
  worker_.fibers().RequestDispatchFromOutside();
  worker_.Notify();
}

}  // namespace quern::internal
