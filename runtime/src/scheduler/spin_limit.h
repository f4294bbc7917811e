// How long a thread spins before it sleeps. A spin saves a wake-up if work comes soon, and wastes a
// core if it does not, so the limit learns: a spin that finds something doubles the next one, and
// one that finds nothing halves it, down to none. A sleep that was so short that a spin would have
// replaced it restores the full length, which is set in scheduler.cc.
//
//   const int pauses = limit.pauses();
//   Spin(pauses) ? limit.Found(pauses) : limit.Missed(pauses);
//
// Thread-safe. Relaxed accesses suffice: threads that share a limit may overwrite each other's
// estimate.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_SPIN_LIMIT_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_SPIN_LIMIT_H_

#include <algorithm>
#include <atomic>

namespace quern::internal {

class SpinLimit {
 public:
  explicit SpinLimit(int pauses_max) : max_(pauses_max), pauses_(pauses_max) {}

  // Returns the length of the next spin in calls of CpuPause(). 0: do not spin.
  int pauses() const { return pauses_.load(std::memory_order_relaxed); }

  // Note the result of a spin that began with `pauses`.
  void Found(int pauses) {
    // The load spares other threads a write to the line that they share.
    if (this->pauses() < max_) Set(std::min(max_, pauses * 2));
  }
  void Missed(int pauses) { Set(pauses / 2); }
  void Restore() { Set(max_); }

 private:
  void Set(int pauses) { pauses_.store(pauses, std::memory_order_relaxed); }

  const int max_;
  std::atomic<int> pauses_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_SPIN_LIMIT_H_
