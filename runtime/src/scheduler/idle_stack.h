// The stack on which a worker runs its IdleLoop: 8 MiB above a guard, or less where the address
// space is limited.
//
// Boost.Fiber waits for work on its dispatcher fiber, which has 128 KiB from malloc() and no guard.
// But an idle worker fires timers and reads its inbox, and so calls users' callbacks and loggers.
// The dispatcher therefore changes to this stack for each wait. That is a plain switch of
// Boost.Context: for Boost.Fiber, the dispatcher is still the fiber that runs.
//
// Owner only. It lives in the frame of Worker::Run() and not in the scheduling algorithm, which
// exit() in a callback destroys while this stack is in use (OwnThread).

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_IDLE_STACK_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_IDLE_STACK_H_

#include <chrono>
#include <cstddef>
#include <utility>

#include <boost/context/fiber.hpp>

namespace quern::internal {

class IdleLoop;

class IdleStack {
 public:
  // Terminates the program if there is no memory even for a small stack.
  explicit IdleStack(IdleLoop& loop);
  ~IdleStack();
  IdleStack(const IdleStack&) = delete;
  IdleStack& operator=(const IdleStack&) = delete;

  // Calls IdleLoop::Run() on this stack.
  void Run(const std::chrono::steady_clock::time_point& limit) {
    limit_ = &limit;
    fiber_ = std::move(fiber_).resume();
  }

 private:
  bool Allocate(size_t bytes);
  boost::context::fiber Serve(boost::context::fiber caller, size_t bytes);

  IdleLoop& loop_;
  const std::chrono::steady_clock::time_point* limit_ = nullptr;  // null ends Serve()
  boost::context::fiber fiber_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_IDLE_STACK_H_
