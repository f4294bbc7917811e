// A scheduler owns the workers of one system, or of one of its dispatchers, and the parts that
// these share: the queue through which other threads make cells ready, and the counters by which
// workers find idle ones.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_SCHEDULER_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_SCHEDULER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "memory/magazine.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/limits.h"
#include "scheduler/injection_queue.h"
#include "scheduler/quiet_signal.h"
#include "scheduler/spin_limit.h"
#include "scheduler/stalled_worker_monitor.h"
#include "scheduler/worker_waker.h"

namespace quern {
struct Dispatcher;
}

namespace quern::internal {

class StepDriver;
class Watchdog;

inline constexpr int kAdaptiveSpinPauses = 2000;  // AdaptiveSpin: about 50 us

class Scheduler {
 public:
  // Creates the system's own scheduler. With SystemOptions::step_driver there are no threads: the
  // driver runs the workers.
  explicit Scheduler(Environment& environment);
  // Creates the scheduler of a dispatcher. `main` is the system's own scheduler, which outlives it.
  Scheduler(Scheduler& main, const Dispatcher& dispatcher);
  ~Scheduler();
  Scheduler(const Scheduler&) = delete;
  Scheduler& operator=(const Scheduler&) = delete;

  // Starts the watchdog, which reports handlers that block their worker. Call it once. No effect in
  // a stepped system.
  void StartWatchdog(Duration limit);
  Watchdog* watchdog() const { return watchdog_.get(); }

  // Puts `wanted` spare workers on duty, at most kSpareWorkersMax, and the others off duty. Spare
  // workers are created when they are first needed. Called by the watchdog's thread only.
  void KeepSpares(int wanted);

  // Stops the workers. Call it once every cell has ended. Blocks the thread.
  void Stop();

  // Schedules a ready cell on the calling worker, or through the shared queue on any other thread.
  // Thread-safe.
  void Schedule(Runnable* cell);
  void ScheduleUnstarted(Runnable* cell);  // for its first turn
  // Like Schedule() for all of `cells`, with one lock for those that go to the shared queue.
  void ScheduleAll(CellList* cells);
  // Hands a ready cell to a spinning worker, or else pushes it to the shared queue. Thread-safe.
  void Inject(Runnable* cell);

  // Blocks the thread until no worker has anything to do. For tests.
  void WaitUntilQuiet();

  Environment& environment() const { return *environment_; }
  Clock& clock() const { return *clock_; }
  bool manual_clock() const { return listener_ != 0; }
  bool is_dispatcher() const { return &main_ != this; }
  MagazineDepot& depot() { return main_.depot_; }
  // Returns the name of a worker: "0", or "disk-0" for one of a dispatcher.
  std::string NameOf(const Worker& worker) const;
  // Returns all workers; the spare ones that have been created come last. Thread-safe; the next
  // call may return more. Acquire pairs with the release in AddWorker(), which publishes a complete
  // worker.
  std::span<const std::unique_ptr<Worker>> workers() const {
    return {workers_.data(), made_.load(std::memory_order_acquire)};
  }
  // The number of workers without the spare ones.
  size_t worker_count() const { return worker_count_; }
  // Returns the thread of a worker below worker_count(). Valid until Stop().
  std::thread::native_handle_type ThreadOf(size_t index) { return threads_[index].native_handle(); }
  StepDriver* step_driver() const { return driver_; }
  size_t runners_max() const { return runners_max_; }  // per worker
  size_t stack_bytes() const { return stack_bytes_; }  // of each runner

  // The parts that workers share.
  InjectionQueue& injected() { return injected_; }
  WorkerWaker& waker() { return waker_; }
  IdleWorkers& idle_workers() { return idle_workers_; }
  StalledWorkerMonitor& monitor() { return monitor_; }
  QuietSignal& quiet() { return quiet_; }
  SpinLimit& thread_spin_limit() { return thread_spin_limit_; }  // AdaptiveSpin

 private:
  void Begin();
  void AddWorker();
  // Starts the thread of a worker. It waits for AddWorker() if there is no such worker yet. Throws
  // std::system_error if the operating system refuses.
  void StartThread(size_t index);
  void SetUpThread(int index) const;

  Environment* const environment_;
  Scheduler& main_;         // *this, or the system's own scheduler if this is a dispatcher's
  const std::string name_;  // a dispatcher's name; "" for the system's own scheduler
  Clock* const clock_;
  StepDriver* const driver_;
  bool stopped_ = false;
  uint64_t listener_ = 0;  // 0: the clock is not a manual one
  int spin_pauses_max_ = 0;
  size_t runners_max_ = kRunnersMax;
  size_t stack_bytes_ = kRunnerStackBytes;
  MagazineDepot depot_;  // used in the system's own scheduler only
  SpinLimit thread_spin_limit_{kAdaptiveSpinPauses};
  size_t worker_count_ = 0;
  std::vector<std::unique_ptr<Worker>> workers_;  // has room for the spare ones: none moves
  std::atomic<size_t> made_{0};
  std::vector<std::thread> threads_;
  std::unique_ptr<Watchdog> watchdog_;

  // One cache line for threads that bring work, and one that workers read for every ready cell.
  alignas(64) InjectionQueue injected_;
  WorkerWaker waker_{*this};
  alignas(64) IdleWorkers idle_workers_;
  StalledWorkerMonitor monitor_{*this};
  QuietSignal quiet_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_SCHEDULER_H_
