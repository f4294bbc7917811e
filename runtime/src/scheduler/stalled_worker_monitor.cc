#include "scheduler/stalled_worker_monitor.h"

#include <algorithm>
#include <utility>

#include "scheduler/scheduler.h"
#include "scheduler/worker.h"
#include "threading/biased_lock.h"

namespace quern::internal {

void StalledWorkerMonitor::RequestNow() {
  if (!BiasedLock::Available()) return;  // no worker can monitor: BeginSleep() refuses
  // A worker that reads sockets runs no handler. It asks afterwards, if it has to (AfterRead).
  const Worker* const worker = Worker::CurrentOf(scheduler_);
  if (worker != nullptr && worker->io() != nullptr && worker->io()->reading()) return;
  if (Change(State::kFree, State::kRequested)) scheduler_.waker().WakeOne();
}

void StalledWorkerMonitor::RequestIfIdle() {
  if (scheduler_.idle_workers().any()) Request();
}

void StalledWorkerMonitor::ForwardRequest() {
  if (requested()) scheduler_.waker().WakeForWaiting();
}

bool StalledWorkerMonitor::BeginSleep() {
  const auto needless = [this] {
    return !BiasedLock::Available() || scheduler_.idle_workers().all();
  };
  if (needless()) {
    Change(State::kRequested, State::kFree);  // all workers are idle: the one that asked has ended
    // Look again: before the change, a worker that became busy may have seen kRequested, and so may
    // not have asked itself.
    if (needless()) return false;
  }
  return state_.exchange(State::kRunning, std::memory_order_seq_cst) != State::kRunning;
}

void StalledWorkerMonitor::LookAndEnd(Worker& worker) {
  for (const auto& other : scheduler_.workers()) {
    if (other.get() == &worker) continue;
    const uint64_t turns = other->counts().turns();
    // No turn has ended since the last look: the worker is idle, or one handler ran all the time.
    if (std::exchange(seen_turns_[static_cast<size_t>(other->index())], turns) == turns) {
      other->tells().PushForOwner();
      worker.idle_loop().TakeOver(*other);
    }
  }
  // Release: the next worker in charge, which acquires in BeginSleep(), sees our seen_turns_.
  state_.store(State::kFree, std::memory_order_release);
}

void StalledWorkerMonitor::EndSleep(Worker& sleeper) {
  LookAndEnd(sleeper);
  // The worker may have been woken for work of its own, and the others may sleep without a timeout.
  // While it monitored, no busy worker asked for monitoring, so it asks on their behalf. It wakes
  // no worker yet: it monitors again in its next sleep, or ForwardRequest() wakes a successor when
  // it leaves the idle loop.
  if (CellsWait(sleeper)) Change(State::kFree, State::kRequested);
}

void StalledWorkerMonitor::LookOnce(Worker& worker) {
  if (scheduler_.workers().size() == 1 || !BeginSleep()) return;
  LookAndEnd(worker);
  if (CellsWait(worker)) RequestIfIdle();  // others may have relied on this worker in the meantime
}

// Returns whether any worker has cells that wait behind another one. A push that this thread cannot
// see yet is missed. That window is as short as a store takes to reach the other processors; to
// close it would cost a fence for each message.
bool StalledWorkerMonitor::CellsWait(const Worker& caller) const {
  return std::ranges::any_of(scheduler_.workers(), [&caller](const auto& worker) {
    const size_t runs_next = worker.get() == &caller ? 1 : 0;
    return worker->queue().size() > runs_next;
  });
}

}  // namespace quern::internal
