// The queue that all workers of a scheduler share: cells made ready by threads that are no workers,
// and cells that a busy worker gives away.
//
// Busy workers look here every few turns and spinning ones all the time, so the size is kept in an
// atomic beside the list, and an empty queue costs one load instead of the lock. The size is
// written under the lock and is seq_cst. A thread pushes a cell and then looks for a worker that
// spins or sleeps; a worker announces that it is about to sleep and then reads the size (Parker).
// So at least one side sees the other.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_INJECTION_QUEUE_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_INJECTION_QUEUE_H_

#include <algorithm>
#include <atomic>
#include <cstddef>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "scheduler/run_queue.h"

namespace quern::internal {

class InjectionQueue {
 public:
  static constexpr size_t kBatchMax = 32;

  bool empty() const { return size_.load(std::memory_order_seq_cst) == 0; }
  size_t size() const { return size_.load(std::memory_order_relaxed); }  // a hint

  void Push(Runnable* cell) {
    absl::MutexLock lock(&mutex_);
    cells_.PushBack(cell);
    size_.store(cells_.size(), std::memory_order_seq_cst);
  }

  // Takes all of `cells`, in their order.
  void Push(CellList* cells) {
    absl::MutexLock lock(&mutex_);
    cells_.Append(cells);
    size_.store(cells_.size(), std::memory_order_seq_cst);
  }

  // Moves the fair share of one among `workers` to `queue`, at most kBatchMax cells. Returns how
  // many it moved. Called by the owner of `queue`.
  size_t MoveShare(RunQueue* queue, size_t workers) {
    absl::MutexLock lock(&mutex_);
    const size_t share = std::min({cells_.size() / workers + 1, cells_.size(), kBatchMax});
    for (size_t i = 0; i < share; ++i) queue->PushBack(cells_.PopFront());
    queue->NoteBehind(cells_.size());
    size_.store(cells_.size(), std::memory_order_seq_cst);
    return share;
  }

 private:
  absl::Mutex mutex_;
  CellList cells_ ABSL_GUARDED_BY(mutex_);
  std::atomic<size_t> size_{0};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_INJECTION_QUEUE_H_
