// Adaptive spinning for a plain thread that waits for the answer to an ask. Between two running
// threads an ask takes half a microsecond; with threads that sleep it takes many times that.
//
//   AdaptiveSpin spin(scheduler);  // before it posts
//   cell.Post(ask);
//   if (!spin.Until([&] { return answered(); })) spin.Waited(Sleep());
//
// While a thread spins, a push to the shared queue wakes no worker as long as one is awake to take
// it. In return the spinning thread checks the queue after a moment and wakes a worker if the work
// is still there.
//
// The length of a spin adapts to its success (SpinLimit). Threads spin on at most half of the
// cores.
//
// Lives on the stack of one thread. Does nothing in a stepped system, where the waiting thread
// itself runs the workers.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_ADAPTIVE_SPIN_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_ADAPTIVE_SPIN_H_

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/support/futex.h"
#include "scheduler/scheduler.h"
#include "threading/available_cpus.h"

namespace quern::internal {

class AdaptiveSpin {
 public:
  explicit AdaptiveSpin(Scheduler& scheduler) : scheduler_(scheduler) {
    static const int threads_max = std::max(1, AvailableCpus() / 2);
    if (scheduler.step_driver() != nullptr) return;
    const int pauses = scheduler.thread_spin_limit().pauses();
    if (pauses != 0 && scheduler.waker().BeginSpin(threads_max)) pauses_ = pauses;
  }
  ~AdaptiveSpin() {
    if (pauses_ != 0) scheduler_.waker().EndSpin();
  }
  AdaptiveSpin(const AdaptiveSpin&) = delete;
  AdaptiveSpin& operator=(const AdaptiveSpin&) = delete;

  // Spins until `answered()` is true. Returns false if that did not happen while spinning was
  // worthwhile. Call it once.
  template <typename Answered>
  bool Until(const Answered& answered) {
    for (int i = 0; i < pauses_; ++i) {
      if (answered()) {
        End(/*found=*/true);
        return true;
      }
      support::CpuPause();
      if (i == kLookAfter) scheduler_.waker().WakeForWaiting();
    }
    End(/*found=*/false);
    return false;
  }

  // Reports the total wait, sleep included. A short one enables spinning again.
  void Waited(Duration wait) {
    // Two wake-ups and little work; an ask of another node takes longer.
    constexpr Duration kShortWait = std::chrono::microseconds(50);
    if (wait <= kShortWait) scheduler_.thread_spin_limit().Restore();
  }

 private:
  static constexpr int kLookAfter = 32;  // pauses: time for an awake worker to take the work

  void End(bool found) {
    const int pauses = std::exchange(pauses_, 0);
    if (pauses == 0) return;
    scheduler_.waker().EndSpin();
    SpinLimit& limit = scheduler_.thread_spin_limit();
    found ? limit.Found(pauses) : limit.Missed(pauses);
  }

  Scheduler& scheduler_;
  int pauses_ = 0;  // not 0: the thread spins, and WorkerWaker counts it
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_ADAPTIVE_SPIN_H_
