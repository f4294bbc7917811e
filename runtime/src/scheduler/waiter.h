// A Waiter suspends a fiber, or blocks a plain thread, until another fiber or thread calls Wake().
// It is used once. Every wait in the runtime is built on it.
//
//   Waiter waiter;                                  // on the waiter's own stack
//   list.push_back(&waiter);                        // give it to the code that will call Wake()
//   if (waiter.Wait(deadline) != Waiter::Outcome::kWoken) {
//     if (!list.TryRemove(&waiter)) waiter.Wait();  // Wake() is on its way: it must be awaited
//   }
//
// The contract:
//   - Wake() is called at most once, from any thread. It does not touch the waiter once the wait
//     has ended by it.
//   - The Waiter lives on the waiter's stack. After a timeout or a cancellation, the waiter must
//     make sure that Wake() will never be called, or call Wait() again until it is.
//   - No lock is held across Wait().
//   - Everything but Wake() belongs to the waiter's own fiber.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_WAITER_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_WAITER_H_

#include <atomic>
#include <cstdint>

#include "quern/runtime/clock.h"
#include "scheduler/timer_wheel.h"
#include "scheduler/worker_inbox.h"

namespace boost::fibers {
class context;
}

namespace quern::internal {

class StepDriver;
class Environment;
class TurnSample;
struct ScheduledTurn;

class Waiter : private InboxItem, private TimerNode {
 public:
  enum class Outcome : uint8_t { kWoken, kTimedOut, kCancelled };

  // Must be created on the fiber or thread that will wait. A plain thread reads its deadline on the
  // clock of `environment`, or else on SystemClock(); a fiber knows its own.
  explicit Waiter(Environment* environment = nullptr);

  // Suspends (on a plain thread: blocks). Returns at once if Wake() has been called already.
  //   kWoken      Wake() has been called
  //   kTimedOut   the deadline has passed, on the system's clock
  //   kCancelled  only if `cancellable`: the actor whose turn this is has been asked to stop, or no
  //               fiber would be left to run anything in the meantime (Admission::NoFiberLeft)
  // Never call it in a catch block or in a destructor that may run during unwinding.
  Outcome Wait(Time deadline = kNever, bool cancellable = false);
  // The same for a waiter that was created on a fiber. Defined in waiter_inline.h.
  inline Outcome WaitOnFiber(Time deadline, bool cancellable);

  // Ends the wait. Thread-safe.
  void Wake();

  // Returns whether Wake() has been called. On a plain thread only.
  bool woken_thread() const;
  // Returns whether Wake() has reached the worker. On a fiber only.
  bool woken_fiber() const { return woken_; }

  // Cancels a turn together with what it waits for. For a FiberGroup and for limits; call it on the
  // turn's worker.
  static void CancelTurn(ScheduledTurn& turn);
  // Counts a wait that was refused to a cancelled turn. A turn that continues to ask for waits is
  // named in the log and suspended for a moment each time, so that its loop leaves the worker to
  // others.
  static void NoteRefused(ScheduledTurn& turn);
  // For dumps: when the wait began.
  Time since() const { return since_; }

  // A function that runs on the stack of a suspended fiber, to read its frames.
  class Visitor {
   public:
    virtual void Visit() = 0;  // must not suspend

   protected:
    ~Visitor() = default;
  };
  // Makes the suspended fiber call `visitor` soon, after which it continues to wait. Returns false if
  // the wait has ended or has a visitor. Call it on the fiber's worker.
  bool Visit(Visitor& visitor);

 private:
  // Bits of word_, the futex on which a plain thread sleeps.
  static constexpr uint32_t kWoken = 1;
  static constexpr uint32_t kLook = 2;    // the thread must read the clock again
  static constexpr uint32_t kSleeps = 4;  // the thread sleeps, or is about to

  Outcome WaitOnThread(Time deadline);
  Outcome WaitStepping(StepDriver& driver, Time deadline);
  static void OnInbox(Worker& worker, InboxItem* item);
  static void OnTimer(TimerNode* node);
  void Resume(Outcome outcome);
  void SuspendMeasured(TurnSample& sample);
  void ReceiveVisitors();

  Worker* const worker_;  // null: a plain thread
  Environment* const environment_;
  boost::fibers::context* parked_ = nullptr;
  Visitor* visitor_ = nullptr;  // while it is set, the fiber is ready although `parked_` may be set
  bool woken_ = false;
  Outcome outcome_ = Outcome::kWoken;
  Time since_{};                   // of a fiber, while it is parked
  std::atomic<uint32_t> word_{0};  // of a plain thread
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_WAITER_H_
