// One worker thread. It runs the turns of cells on fibers of its own (docs/internals/runtime.md):
//
//   TurnLoop      takes cells from the RunQueue and runs their turns
//   RunnerPool    the fibers that do so; Admission decides while these run short
//   ReadyFibers   suspended turns that may continue; WorkerAlgorithm switches between fibers
//   IdleLoop      spins, steals from other workers, and sleeps
//
// Fibers never leave their worker. Cells may change the worker between two turns.
//
// Other threads reach a worker in four ways: through its WorkerInbox (Post), through the
// HandoffSlot of a spinning worker, by waking it (Parker), and by stealing from its run queue.
// Everything else belongs to the worker's own thread, except what is marked as thread-safe.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_WORKER_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_WORKER_H_

#include <memory>

#include "memory/magazine.h"
#include "metrics/class_metrics.h"
#include "metrics/worker_counts.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/worker_io.h"
#include "scheduler/handoff_slot.h"
#include "scheduler/idle_loop.h"
#include "scheduler/parker.h"
#include "scheduler/ready_fibers.h"
#include "scheduler/run_queue.h"
#include "scheduler/runner_pool.h"
#include "scheduler/tell_batcher.h"
#include "scheduler/timer_wheel.h"
#include "scheduler/turn_loop.h"
#include "scheduler/worker_clock.h"
#include "scheduler/worker_inbox.h"

namespace quern::internal {

class Admission;

class Worker {
 public:
  // `spin_pauses_max`: see SpinLimit.
  Worker(Scheduler& scheduler, int index, int spin_pauses_max);
  ~Worker();
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  // Returns the worker that runs on the calling thread, or null.
  static Worker* Current() { return current_; }
  // The same, but null if that worker belongs to another scheduler.
  static Worker* CurrentOf(const Scheduler& scheduler) {
    Worker* worker = current_;
    return worker != nullptr && &worker->scheduler_ == &scheduler ? worker : nullptr;
  }
  // Makes this the worker of the calling thread, from whose magazines it then allocates.
  static void SetCurrent(Worker* worker);

  // The thread's body. Returns after Stop(), when the last runner has ended.
  void Run();

  // Ends Run(). Call it once all handlers have ended: no cell is scheduled after it. Thread-safe.
  void Stop();

  // Runs `item` on the worker's thread soon. Thread-safe.
  void Post(InboxItem* item);
  // Wakes the worker if it sleeps, so that it looks for work. Returns true if it slept.
  // Thread-safe.
  bool Notify();
  // Returns true if another thread has left the worker something to do. Thread-safe.
  bool HasMail() const { return !inbox_.empty() || handoff_.has_cell() || clock_.moved(); }

  // Schedules a cell that became ready on this thread: it runs next here, or on another worker if
  // one is idle.
  void Schedule(Runnable* cell);  // schedule.h
  // Schedules a cell for its first turn.
  void ScheduleUnstarted(Runnable* cell);
  // Moves the next cell to an idle worker, if there is one. Called inside a turn that may run for
  // long.
  void PassOnCell();

  // The clock: see WorkerClock. In a stepped system ReadClock() is a preemption point, so handlers
  // call it only where other actors may run first.
  Time now() const { return clock_.now(); }
  Time ReadClock() { return clock_.Read(); }
  Time FreshNow() { return clock_.Fresh(); }

  // Returns the turn of the running fiber, or null.
  ScheduledTurn* turn() const { return runners_.turn(); }
  void SetTurn(ScheduledTurn* turn) { runners_.SetTurn(turn); }
  // A turn reads the clock after each message whose number has none of these bits set.
  int clock_mask() const { return clock_mask_; }
  // Notes that the worker is short of fibers (Admission), or no longer. Meanwhile each turn handles
  // one message.
  void SetCrowded(bool crowded);

  // Returns null until the worker has sent a message to another node.
  WorkerIo* io() const { return io_.get(); }
  // Has the cells watched that a read of io() has scheduled, unless this worker runs the only one next.
  void AfterRead();

  // Publishes what the worker has counted. In a stepped system the reader calls it.
  void PublishCounts() { counts_.Publish(runners_.parked()); }

  Scheduler& scheduler() const { return scheduler_; }
  int index() const { return index_; }

  // The parts of the worker.
  RunQueue& queue() { return queue_; }
  RunnerPool& runners() { return runners_; }
  ReadyFibers& fibers() { return fibers_; }
  TurnLoop& turn_loop() { return turn_loop_; }
  IdleLoop& idle_loop() { return idle_loop_; }
  Admission& admission() const { return *admission_; }
  TellBatcher& tells() { return tells_; }
  TimerWheel& timers() { return timers_; }
  BlockCache& blocks() { return blocks_; }
  WorkerClock& clock() { return clock_; }
  WorkerCounts& counts() { return counts_; }
  ClassMetrics& class_metrics() { return class_metrics_; }
  WorkerInbox& inbox() { return inbox_; }
  HandoffSlot& handoff() { return handoff_; }
  Parker& parker() { return parker_; }

 private:
  static constexpr int kClockMask = 7;  // a turn reads the clock after every eighth message

  // Schedules a cell while others wait here and another worker is idle.
  void ShareWork(Runnable* cell);
  bool MayUseSockets() const;

  static constinit thread_local Worker* current_;  // constinit: no access calls an initializer

  // The parts that every turn uses come first, close to each other.
  Scheduler& scheduler_;
  StepDriver* const driver_;  // null: the worker has a thread of its own
  const int index_;
  int clock_mask_;
  RunnerPool runners_;
  ReadyFibers fibers_;
  RunQueue queue_;
  WorkerCounts counts_;
  TurnLoop turn_loop_;
  WorkerClock clock_;
  TellBatcher tells_;
  BlockCache blocks_;
  TimerWheel timers_;
  ClassMetrics class_metrics_;
  const std::unique_ptr<Admission> admission_;
  WorkerIo::Slot io_;

  // Written by other threads; on their own cache line, away from what the worker uses all the time.
  alignas(64) WorkerInbox inbox_;
  HandoffSlot handoff_;
  Parker parker_;
  IdleLoop idle_loop_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_WORKER_H_
