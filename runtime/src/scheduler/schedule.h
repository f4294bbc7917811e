// Decides where a ready cell runs. Inlined, because this happens after the first message to every
// idle cell.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_SCHEDULE_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_SCHEDULE_H_

#include "scheduler/environment.h"
#include "scheduler/runnable.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {

[[gnu::always_inline]] inline void Worker::Schedule(Runnable* cell) {
  constexpr size_t kSpillAbove = 4;  // waiting cells; beyond, idle workers get some
  // Prefer this worker: the message is in its cache. If another worker is idle, ask for monitoring,
  // because the running handler may delay the cell for long.
  if (!scheduler_.idle_workers().any()) return queue_.PushNext(cell);
  if (queue_.waiting() >= kSpillAbove) return ShareWork(cell);
  queue_.PushNext(cell);
  scheduler_.monitor().Request();
}

inline void Worker::ScheduleUnstarted(Runnable* cell) {
  constexpr size_t kSpillAbove = 64;              // waiting cells; below, idle workers steal them
  if (driver_ != nullptr) return Schedule(cell);  // the driver chooses the order
  if (!scheduler_.idle_workers().any()) return queue_.PushUnstarted(cell);
  if (queue_.size() >= kSpillAbove) return scheduler_.Inject(queue_.SwapUnstarted(cell));
  queue_.PushUnstarted(cell);
  scheduler_.monitor().Request();
}

inline void Scheduler::ScheduleUnstarted(Runnable* cell) {
  Worker* worker = Worker::CurrentOf(*this);
  worker != nullptr ? worker->ScheduleUnstarted(cell) : Inject(cell);
}

[[gnu::always_inline]] inline void Scheduler::Schedule(Runnable* cell) {
  Worker* worker = Worker::CurrentOf(*this);
  worker != nullptr ? worker->Schedule(cell) : Inject(cell);
}

inline void Scheduler::ScheduleAll(CellList* cells) {
  constexpr size_t kFew =
      4;  // cells; these may stay on the worker, or go straight to a spinning one
  const bool all_busy = Worker::CurrentOf(*this) != nullptr && !idle_workers().any();
  if (cells->size() <= kFew || all_busy || driver_ != nullptr) {
    while (Runnable* cell = cells->PopFront()) Schedule(cell);
    return;
  }
  injected_.Push(cells);
  waker_.WakeOne();
}

[[gnu::always_inline]] inline void Runnable::Wake() {
  constexpr uint8_t kSpecial = CellGate::kClosed | CellGate::kReentrant | CellGate::kDispatched;
  if ((gate_.bits() & kSpecial) != 0) [[unlikely]] {
    return WakeAtGate();
  }
  environment_->scheduler().Schedule(this);
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_SCHEDULE_H_
