// Lets tests wait until no worker has anything to do.
//
// A thread that finds all workers asleep cannot conclude that they are: one may have woken by its
// own timer after the look, and have taken over the cells of another. So the signal counts how
// often workers have parked. If all workers sleep in two looks and none has parked in between, each
// of them slept throughout, and there was a moment at which all did.
//
// The count rises before a worker marks itself as parked. A thread that sees the mark therefore
// sees the count, too. Everything is seq_cst: a worker parks and then looks for a waiting thread,
// which announces itself and then looks at the workers.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_QUIET_SIGNAL_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_QUIET_SIGNAL_H_

#include <atomic>
#include <chrono>
#include <cstdint>

#include "quern/support/futex.h"

namespace quern::internal {

class QuietSignal {
 public:
  // Called by a worker before it marks itself as parked, and after that.
  void NoteParking() { parkings_.fetch_add(1, std::memory_order_seq_cst); }
  void NoteParked() {
    if (waiting_.load(std::memory_order_seq_cst) > 0) support::FutexWakeAll(&parkings_);
  }

  // Blocks the thread until `all_asleep()` has been true at one moment for all workers.
  template <typename AllAsleep>
  void Await(const AllAsleep& all_asleep) {
    waiting_.fetch_add(1, std::memory_order_seq_cst);
    for (;;) {
      const uint32_t seen = parkings_.load(std::memory_order_seq_cst);
      if (all_asleep() && all_asleep() && parkings_.load(std::memory_order_seq_cst) == seen) break;
      support::FutexWait(parkings_, seen, std::chrono::milliseconds(10));
    }
    waiting_.fetch_sub(1, std::memory_order_seq_cst);
  }

 private:
  std::atomic<uint32_t> parkings_{0};
  std::atomic<int> waiting_{0};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_QUIET_SIGNAL_H_
