#include "scheduler/spinning_waiter.h"

#include "quern/support/futex.h"
#include "scheduler/runnable.h"
#include "scheduler/waiter_inline.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

bool IsCancelled(const ScheduledTurn* turn) {
  return turn != nullptr && turn->cancellable &&
         (turn->cancelled || turn->runnable->StopRequested());
}

}  // namespace

Waiter::Outcome SpinningWaiter::Wait(Time deadline, bool cancellable, size_t slack) {
  Worker* const worker = Worker::Current();
  if (worker == nullptr) return waiter_.Wait(deadline, cancellable);
  if (worker->fibers().empty() && Spin(*worker, cancellable, slack)) waiter_.Wake();
  return waiter_.WaitOnFiber(deadline, cancellable);
}

// Returns true if Wake() has ended the spin.
[[gnu::noinline]] bool SpinningWaiter::Spin(Worker& worker, bool cancellable, size_t slack) {
  constexpr size_t kPausesPerStep = 4;  // a step on memory that two cores share
  if (waiter_.woken_fiber() || (cancellable && IsCancelled(worker.turn()))) return false;
  IdleLoop& idle = worker.idle_loop();
  const int pauses = idle.BeginFiberSpin();
  if (pauses == 0) return false;
  state_.store(State::kSpins, std::memory_order_relaxed);
  int spins = 0;
  for (bool ends = false; spins < pauses && !ends;) {
    support::CpuPause();
    ends = static_cast<size_t>(++spins) / kPausesPerStep >= slack &&
           (state_.load(std::memory_order_relaxed) == State::kWoken || idle.HasOutsideWork());
  }
  // Acquire pairs with Wake(). A later Wake() finds kOther, and goes through the Waiter.
  const bool woken = state_.exchange(State::kOther, std::memory_order_acquire) == State::kWoken;
  idle.EndFiberSpin(spins, woken);
  return woken;
}

}  // namespace quern::internal
