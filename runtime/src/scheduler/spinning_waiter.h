// A Waiter whose fiber first spins on a word of its own, if its worker has nothing else to do. A wake-up
// from another thread then changes only that word. Through the worker's inbox and its idle loop, it would
// move more cache lines. The spin is the first part of the one that the idle worker would make (IdleLoop).
//
// The contract is that of Waiter.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_SPINNING_WAITER_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_SPINNING_WAITER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"
#include "scheduler/waiter.h"

namespace quern::internal {

class SpinningWaiter {
 public:
  explicit SpinningWaiter(Environment* environment) : waiter_(environment) {}

  // As Waiter::Wait(). `slack` is that of RuntimeWaits::wait.
  Waiter::Outcome Wait(Time deadline, bool cancellable, size_t slack);

  // Ends the wait. Thread-safe.
  void Wake() {
    // The fiber leaves its spin with an exchange, so either it sees kWoken, or this thread sees that it
    // has left. Release makes the waker's writes visible to the fiber.
    State state = state_.load(std::memory_order_relaxed);
    const bool spins =
        state == State::kSpins &&
        state_.compare_exchange_strong(state, State::kWoken, std::memory_order_release,
                                       std::memory_order_relaxed);
    if (!spins) waiter_.Wake();
  }

 private:
  enum class State : uint8_t { kOther, kSpins, kWoken };

  bool Spin(Worker& worker, bool cancellable, size_t slack);

  std::atomic<State> state_{State::kOther};
  Waiter waiter_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_SPINNING_WAITER_H_
