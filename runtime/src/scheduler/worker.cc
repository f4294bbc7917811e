#include "scheduler/worker.h"

#include <optional>

#include <boost/fiber/operations.hpp>

#include "memory/heap.h"
#include "quern/runtime/internal/wake_batch.h"
#include "scheduler/admission.h"
#include "scheduler/idle_stack.h"
#include "scheduler/own_thread.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker_algorithm.h"

namespace quern::internal {

constinit thread_local Worker* Worker::current_ = nullptr;

void Worker::SetCurrent(Worker* worker) {
  current_ = worker;
  BlockCache::SetOfThread(worker == nullptr ? nullptr : &worker->blocks_);
  WorkerIo::SetSlotOfThread(worker != nullptr && worker->MayUseSockets() ? &worker->io_ : nullptr);
}

// Spare workers go off duty, and those of a dispatcher block. Compression and TLS need a deep stack.
bool Worker::MayUseSockets() const {
  constexpr size_t kStackBytesMin = 256 << 10;
  return driver_ == nullptr && !scheduler_.is_dispatcher() &&
         static_cast<size_t>(index_) < scheduler_.worker_count() &&
         scheduler_.stack_bytes() >= kStackBytesMin;
}

void Worker::AfterRead() {
  if (queue_.size() > (fibers_.empty() ? 1 : 0)) scheduler_.monitor().RequestIfIdle();
}

ScheduledTurn* CurrentScheduledTurn() {
  Worker* worker = Worker::Current();
  return worker == nullptr ? nullptr : worker->turn();
}

Worker::Worker(Scheduler& scheduler, int index, int spin_pauses_max)
    : scheduler_(scheduler),
      driver_(scheduler.step_driver()),
      index_(index),
      clock_mask_(driver_ == nullptr ? kClockMask : 0),
      runners_(*this, scheduler.stack_bytes()),
      turn_loop_(*this),
      clock_(scheduler.clock(), driver_),
      blocks_(&scheduler.depot()),
      timers_(clock_.now()),
      admission_(std::make_unique<Admission>(*this)),
      parker_(FutexPoller()),
      idle_loop_(*this, spin_pauses_max) {}

Worker::~Worker() = default;

void Worker::Run() {
  SetCurrent(this);
  PrepareHeapOfThread();
  IdleStack idle_stack(idle_loop_);
  boost::fibers::use_scheduling_algorithm<WorkerAlgorithm>(*this, idle_stack);
  const OwnThread own(scheduler_.environment(), this);
  std::optional<WakeBatch> wake_ups;  // IdleLoop flushes it
  if (driver_ == nullptr) wake_ups.emplace(WakeBatch::Lasts::kUntilIdle);
  idle_loop_.SetIdle(false);
  runners_.StartFirstRunner();
  runners_.AwaitEnd();
}

void Worker::Stop() {
  Post(NewInboxCall([](Worker& worker) { worker.runners_.Stop(); }));
}

void Worker::Post(InboxItem* item) {
  inbox_.Push(item);
  Notify();
}

bool Worker::Notify() {
  if (!parker_.Claim()) return false;
  scheduler_.waker().BeginWakeUp();
  parker_.Wake();
  return true;
}

void Worker::PassOnCell() {
  if (driver_ != nullptr || !scheduler_.idle_workers().any()) return;
  if (Runnable* cell = queue_.Pop(); cell != nullptr) scheduler_.Inject(cell);
}

// If actors talk to each other, a single cell keeps the other worker busy only until it tells an actor
// that waits here. So a long queue gives away its older half.
void Worker::ShareWork(Runnable* cell) {
  constexpr size_t kLongQueue = 8;  // cells
  InjectionQueue& injected = scheduler_.injected();
  if (queue_.waiting() < kLongQueue || !injected.empty()) return scheduler_.Inject(cell);
  queue_.PushNext(cell);
  CellList older = queue_.PopOlderHalf(InjectionQueue::kBatchMax);
  injected.Push(&older);
  scheduler_.waker().WakeOne();
  scheduler_.monitor().Request();
}

void Worker::SetCrowded(bool crowded) {
  runners_.SetCrowded(crowded);
  clock_mask_ = crowded ? 0 : kClockMask;
}

}  // namespace quern::internal
