// The scheduling algorithm that Boost.Fiber calls when it needs the next fiber. pick_next() is the
// only place where fibers switch. So that is where the worker notes which runner runs, and where
// the exception state follows the fiber (exception_state.h).
//
// Boost's dispatcher fiber frees ended fibers and wakes those that sleep in Boost's own primitives.
// It runs when nothing else can, when it was asked for (ReadyFibers), and every kDispatchEvery
// picks.
//
// Owner only, except notify().

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_WORKER_ALGORITHM_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_WORKER_ALGORITHM_H_

#include <chrono>
#include <cstdint>

#include <boost/fiber/algo/algorithm.hpp>
#include <boost/fiber/context.hpp>

#include "scheduler/exception_state.h"

namespace quern::internal {

class IdleStack;
class Worker;
struct Runner;

class WorkerAlgorithm : public boost::fibers::algo::algorithm {
 public:
  using Context = boost::fibers::context;

  // Must be created on the worker's thread. `idle_stack` is not used once the thread ends: Boost
  // then calls notify() before each suspend_until().
  WorkerAlgorithm(Worker& worker, IdleStack& idle_stack)
      : worker_(worker), idle_stack_(idle_stack), exceptions_(ThreadExceptionState()) {}

  void awakened(Context* context) noexcept override;
  Context* pick_next() noexcept override;
  bool has_ready_fibers() const noexcept override;
  void suspend_until(const std::chrono::steady_clock::time_point& limit) noexcept override;
  void notify() noexcept override;

 private:
  static constexpr uint32_t kDispatchEvery = 61;
  static constexpr int kWokenStreakMax = 16;

  Context* Pick(Context* active);
  Context* TakeDispatcher();
  void SwitchExceptionState(Context* active, Runner* next);

  Worker& worker_;
  IdleStack& idle_stack_;
  ExceptionState* const exceptions_;  // the thread's
  Context* dispatcher_ = nullptr;     // null while it runs
  uint32_t picks_ = 0;
  int woken_streak_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_WORKER_ALGORITHM_H_
