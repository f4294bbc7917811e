// A MemoryBound keeps the grains of a System within the memory of its process (docs/internals/runtime.md).
// It reads the memory, passes each reading to its MemoryGate and its Shedder, and returns to the kernel what
// ended grains have freed.
//
// It reads more often as the memory fills. A timer does so while there are grains, and so does an activation
// that finds the reading old, because the worker of the timer may be held.
//
// It uses the kernel's figures. The allocator's statistics miss stacks and other allocators, and
// mallinfo2() walks the heap under its locks, which stalls all workers.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_MEMORY_BOUND_H_
#define QUERN_RUNTIME_SRC_GRAIN_MEMORY_BOUND_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "grain/live_cells.h"
#include "grain/memory_gate.h"
#include "grain/shedder.h"
#include "network/epoch_guard.h"
#include "quern/runtime/internal/memory_pressure.h"
#include "quern/runtime/internal/shrinking.h"
#include "quern/runtime/metrics.h"

namespace quern::internal {

class MemoryBound {
 public:
  struct Parts {
    GrainServices& services;
    ActivationTable& table;
    const WorkerPools& pools;
    const LiveCells& live;
    EpochGuard& ended;
  };

  explicit MemoryBound(const Parts& parts);

  // Returns false for a stepped System that was given no reader: it must not react to the real process.
  static bool AppliesTo(const SystemOptions& options);

  // Reads the memory if that is due, and then acts as MemoryGate::Admit().
  StoreTurn::Verdict Admit(Activation& activation, Turn& turn) {
    LookIfDue(*turn.worker);
    return gate_.Admit(activation, turn);
  }
  MemoryGate& gate() { return gate_; }
  void NoteShed() { shed_.fetch_add(1, std::memory_order_relaxed); }

  void AddMetrics(MetricsSnapshot& snapshot) const;
  // The workers must still be running.
  void Stop();

 private:
  class Timer;

  void LookIfDue(Worker& worker);
  // Returns when the timer is due again; kNever if the next activation sets one.
  Time OnTimer();
  // Returns when the next look is due without an activation.
  Time Look(Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  MemoryReading Read() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Report(const MemoryReading& reading, size_t grains, Time now)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void GiveBack(const MemoryReading& reading, size_t grains, Time now)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Parts parts_;
  MemoryGate gate_;
  std::atomic<Time> reading_old_at_;
  std::atomic<size_t> used_{0};
  std::atomic<size_t> limit_{0};  // 0 before the first reading
  std::atomic<MemoryPressure> pressure_{MemoryPressure::kNone};
  std::atomic<uint64_t> shed_{0};

  // Workers only try to lock it, because a look may take long.
  absl::Mutex mutex_;
  ProcessMemory memory_ ABSL_GUARDED_BY(mutex_);
  Shedder shedder_ ABSL_GUARDED_BY(mutex_);
  CellTimerPtr timer_ ABSL_GUARDED_BY(mutex_);
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  MemoryPressure reported_ ABSL_GUARDED_BY(mutex_) = MemoryPressure::kNone;
  Time reported_at_ ABSL_GUARDED_BY(mutex_) = Time::min();
  MassEndWatch mass_end_ ABSL_GUARDED_BY(mutex_);

  // The figures since memory was last returned.
  struct Trims {
    size_t grains_max = 0;
    size_t used_min = SIZE_MAX;
    uint64_t shed = 0;
    bool has_helped = false;
    int owed = 0;
    Time last = Time::min();
  };
  Trims trims_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_MEMORY_BOUND_H_
