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
#include <deque>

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
    CellList one;
    one.PushBack(cell);
    Push(&one);
  }

  // Takes all of `cells`, in their order.
  void Push(CellList* cells) {
    absl::MutexLock lock(&mutex_);
    const size_t count = cells->size();
    if (count == 0) return;
    if (!batches_.back().empty() && batches_.back().size() + count > kBatchMax)
      batches_.emplace_back();
    batches_.back().Append(cells);
    size_.store(size() + count, std::memory_order_seq_cst);
  }

  // Moves at most the fair share of one among `workers` to `queue`, and at most kBatchMax cells. Returns how
  // many it moved. Called by the owner of `queue`.
  size_t MoveShare(RunQueue* queue, size_t workers) {
    absl::MutexLock lock(&mutex_);
    const size_t share = std::min(size() / workers + 1, kBatchMax);
    CellList& oldest = batches_.front();
    CellList taken;
    if (oldest.size() <= share) taken.Append(&oldest);
    while (taken.size() < share && !oldest.empty()) taken.PushBack(oldest.PopFront());
    if (oldest.empty() && batches_.size() > 1) batches_.pop_front();
    const size_t count = taken.size();
    size_.store(size() - count, std::memory_order_seq_cst);
    queue->PushBack(&taken);
    queue->NoteBehind(size());
    return count;
  }

 private:
  absl::Mutex mutex_;
  // A whole batch moves without a walk along its cells, each of which would be a cache miss under the lock.
  // There is always one, and only a single one may be empty.
  std::deque<CellList> batches_ ABSL_GUARDED_BY(mutex_){1};
  std::atomic<size_t> size_{0};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_INJECTION_QUEUE_H_
