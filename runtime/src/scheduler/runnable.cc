#include "scheduler/runnable.h"

#include "scheduler/environment.h"
#include "scheduler/schedule.h"
#include "scheduler/waiter.h"

namespace quern::internal {

Scheduler& Runnable::scheduler() const {
  return gate_.Has(CellGate::kDispatched) ? dispatcher() : environment_->scheduler();
}

void Runnable::Start() { scheduler().ScheduleUnstarted(this); }

void Runnable::Schedule() {
  if (reentrant()) {
    if (Worker* worker = parked_worker(); worker != nullptr) return ScheduleOn(*worker);
  }
  scheduler().Schedule(this);
}

// A closed cell is never scheduled again. The thread that finds its queue idle holds the right to
// consume and drains it.
void Runnable::WakeAtGate() { closed() ? DrainClosed() : Schedule(); }

void Runnable::CauseTurn() { gate_.LeaveDormant() ? Schedule() : Push(NewWakeMarker()); }

void Runnable::Signal(uint32_t bits) {
  if (closed() || environment_->forked()) return;  // in a forked child no worker would see it
  // Sequentially consistent with LeaveWaiting() and BeginPark(). Each of them stores (the dormant
  // bit, the park mark) and then loads signals_; this thread sets signals_ and then loads what they
  // stored. So at least one side sees the other, and no signal is lost.
  const uint32_t old = signals_.fetch_or(bits, std::memory_order_seq_cst);
  if ((old & bits) == bits) return;  // the thread that set them causes a turn
  CauseTurn();
  if ((bits & kStopSignal) != 0) CancelParkedWait();
}

// An idle queue is woken by the next push. One that still has nodes is not, so the dormant bit
// tells Signal() to schedule the cell itself.
bool Runnable::LeaveWaiting() {
  if (queue_.Empty()) return queue_.TryIdle();
  // Once the cell is dormant, another worker may run it to completion. Hold a reference until this
  // function is done with it.
  const auto self = CellPtr<Runnable>::Share(this);
  gate_.SetDormant();
  // A signal that was set before the bit became visible has scheduled nothing: continue the turn,
  // unless another thread has cleared the bit and scheduled the cell already.
  return signals_.load(std::memory_order_seq_cst) == 0 || !gate_.LeaveDormant();
}

Worker* Runnable::parked_worker() const {
  const int index = park_.worker();
  return index == ParkMark::kNone ? nullptr
                                  : scheduler().workers()[static_cast<size_t>(index)].get();
}

bool Runnable::BeginPark(ScheduledTurn& turn, Waiter* waiter) {
  if (turn.cancelled) return false;
  turn.parked_on = waiter;
  // A cell knows only one suspended turn. The fibers of a group are known to the group.
  if (turn.in_group) return true;
  // Publish the turn, then check for a stop. Signal() sets the bit, then reads the mark. Both sides
  // are sequentially consistent, so either this thread sees the stop or CancelParkedWait() finds
  // the turn.
  bool may_wait = true;
  if (reentrant()) {
    may_wait = ParkBeside(turn);
  } else {
    parked_turn_ = &turn;
    park_.Set(turn.worker->index());
  }
  if (may_wait && (signals_.load(std::memory_order_seq_cst) & kStopSignal) == 0) return true;
  turn.cancelled = true;
  EndPark(turn);
  return false;
}

void Runnable::EndPark(ScheduledTurn& turn) {
  turn.parked_on = nullptr;
  if (reentrant()) [[unlikely]] {
    if (!turn.in_group) UnparkBeside(turn);
    AwaitOtherHandlers(turn);
  } else if (!turn.in_group) {
    park_.Clear(turn.worker->index());
  }
}

void Runnable::CancelParkedWait() {
  // Only the worker that the turn is parked on may resume its fiber, so the request goes to its
  // inbox.
  Worker* worker = parked_worker();
  if (worker == nullptr) return;
  worker->Post(NewInboxCall([cell = CellPtr<Runnable>::Share(this)](Worker& here) {
    // If the turn has ended its wait or is parked elsewhere, it sees the signal itself.
    if (cell->parked_worker() != &here) return;
    cell->reentrant() ? cell->CancelParked() : Waiter::CancelTurn(*cell->parked_turn_);
  }));
}

void Runnable::ScheduleOn(Worker& worker) {
  if (Worker::Current() == &worker) return worker.queue().PushBack(this);
  worker.Post(NewInboxCall([this](Worker& here) { here.queue().PushBack(this); }));
}

}  // namespace quern::internal
