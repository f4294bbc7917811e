// A Runnable is a cell that the scheduler runs: it has a queue, signals and turns. MailboxCell
// derives from it and says what the queue holds.
//
// At most one turn of a cell runs at a time, on whichever worker took the cell from a run queue. A
// turn that suspends stays on its fiber and worker until it ends. The cell is scheduled when
//   - a node is pushed into its idle queue, or
//   - Signal() finds it dormant: its last turn has left nodes in the queue that it could not take.
//
// Lifetime: the owner holds the cell until its last turn has ended. That turn does not touch the
// cell afterwards.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_RUNNABLE_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_RUNNABLE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "quern/runtime/headers.h"
#include "quern/runtime/internal/cell.h"
#include "scheduler/cell_gate.h"
#include "scheduler/handler_effects.h"
#include "scheduler/mailbox.h"
#include "scheduler/park_mark.h"

namespace quern::internal {

class CallKeys;
class Environment;
struct HandlerEnding;
class OutputGate;
class Runnable;
class Scheduler;
class Waiter;
class Worker;

// A turn, as far as the scheduler knows it: one run of a cell on a fiber of a worker. It lives on
// that fiber's stack. The worker's `turn()` is the one that runs now, and follows every switch of
// fibers.
struct ScheduledTurn {
  Runnable* runnable = nullptr;
  uint64_t cell_id = 0;  // a copy: the cell's own memory may be in another core's cache
  Worker* worker = nullptr;
  Envelope* envelope = nullptr;  // the message being handled; null in OnStart, OnStop and tasks
  Waiter* parked_on = nullptr;   // the cancellable wait of this turn, if any
  bool cancellable = true;       // false in OnStop, which may still ask
  bool cancelled = false;        // the actor was asked to stop while this handler ran
  bool in_group = false;         // part of another turn's FiberGroup, which cancels it
  bool over = false;             // the cell may be freed: POSIX signal handlers must not read it
  bool failed = false;  // its handler has returned an error; only a grain resets and reads it
  bool passes_sections = false;    // it does not wait for an ExclusiveSection
  uint8_t ignored = 0;             // waits that were refused since it was cancelled (Waiter)
  mutable HandlerEffects effects;  // during a tell, also of earlier messages of this turn
  Headers headers;                 // of what it sends: those of its message, as it has changed them
  // Where the gate of a grain is once it has one, while a handler runs. Null on other turns.
  const std::atomic<OutputGate*>* output = nullptr;
  // The number of a save at that gate, before which the handler has had no effect; 0 if none is known.
  // The number of an earlier handler does no harm: all later effects wait for that save.
  uint64_t first_held_save = 0;
  // Set while a handler runs under an idempotency key. Its calls then count as HandlerEffects::asked().
  CallKeys* keys = nullptr;
  HandlerEnding* ending = nullptr;  // owned; null between the handlers
  ScheduledTurn* handler = this;    // for a fiber of a group, the turn that handles `envelope`
};

// Returns the running turn, or null on a plain thread and on a worker outside of a turn.
ScheduledTurn* CurrentScheduledTurn();

// A preview of a cell's next turn.
struct NextStep {
  static inline const char kAnyMessage = 0;  // represents a message in a policy mailbox

  bool nothing = true;            // the turn would only go idle
  bool signals = false;           // there are signals, which come first
  const void* message = nullptr;  // the signature of the next message, or &kAnyMessage
  // 0 if no handler waits for any of the queued messages. Otherwise one more than the length of the
  // call chain that waits for the first such message.
  int level = 0;
  size_t looked = 0;  // the number of messages inspected
};

class Runnable : public Cell {
 public:
  // Bits of signals_. The low 16 are defined here and in MailboxCell, the high 16 by each kind of
  // cell.
  static constexpr uint32_t kStopSignal = 1;   // stop; also cancels a cancellable wait in progress
  static constexpr uint32_t kTimerSignal = 2;  // a timer is due, or a tick has ended

  // Runs one turn on a fiber of `worker`. Called by the scheduler.
  virtual void RunTurn(Worker& worker) = 0;

  // Fetches what the next turn reads first. For the worker that has taken the cell.
  void PrefetchTurn() const { queue_.Prefetch(); }
  // These fetch more of it, for a cell that has long waited in the caller's run queue. The second
  // follows some time after the first, and fetches what that memory points to.
  virtual void PrefetchOwnMemory() const { PrefetchTurn(); }
  virtual void PrefetchWork() const {}

  // For a worker that is short of fibers (Admission) and has taken this cell from its run queue.
  // LookAhead() previews the next turn. RunSignalTurn() runs a turn that handles signals alone,
  // then queues the cell again unless it has ended.
  virtual NextStep LookAhead() const = 0;
  virtual void RunSignalTurn(Worker& worker) = 0;

  // Returns the name under which metrics are grouped. It lives as long as the system.
  virtual std::string_view ClassName() const = 0;

  // Sets `bits` and makes sure that a turn will see them. Idempotent. No effect on a closed cell.
  // Thread-safe.
  void Signal(uint32_t bits);
  bool StopRequested() const {
    return (signals_.load(std::memory_order_relaxed) & kStopSignal) != 0;
  }

  // Enclose a cancellable wait of the turn. BeginPark() returns false, and the turn must not wait,
  // if the cell has been asked to stop.
  bool BeginPark(ScheduledTurn& turn, Waiter* waiter);
  void EndPark(ScheduledTurn& turn);
  // Suspends until a turn of a reentrant cell may continue after a wait. EndPark() calls it.
  virtual void AwaitOtherHandlers(ScheduledTurn& /*turn*/) {}
  // Returns true while a handler is suspended in a wait that a stop would cancel.
  bool waiting() const { return parked_worker() != nullptr; }

  bool closed() const { return gate_.closed(); }
  // Returns true if several turns may be interleaved (Reentrancy).
  bool reentrant() const { return gate_.Has(CellGate::kReentrant); }
  Environment& environment() const { return *environment_; }

 protected:
  // Creates a cell that is not scheduled yet: Start() schedules its first turn, and no Ref may
  // exist before. The derived class must keep `environment` alive.
  Runnable(Environment* environment, uint64_t id) : Cell(id), environment_(environment) {}

  // Sets bits for the first turn. Call before Start().
  void MarkSignal(uint32_t bits) { signals_.fetch_or(bits, std::memory_order_relaxed); }
  // Schedules the first turn. Called once.
  void Start();

  // Appends a node and schedules the cell if its queue was idle. Thread-safe.
  void Push(MailboxNode* node) { Push(node, node); }
  void Push(MailboxNode* first, MailboxNode* last) {
    if (queue_.Push(first, last)) Wake();
  }
  // Schedules a cell whose queue was idle. The caller's push has acquired the right to consume, and
  // with it everything that the last turn wrote before it went idle.
  void Wake();  // schedule.h
  // Causes a turn, whether the cell is idle, dormant or running.
  void CauseTurn();
  // Ends a turn that leaves messages or signals waiting. Returns false if the turn must continue.
  bool LeaveWaiting();

  // Returns the worker whose fiber holds the suspended turn, or null. All turns of a reentrant cell
  // must run there. Thread-safe.
  Worker* parked_worker() const;
  // Queues the cell on `worker`. Thread-safe.
  void ScheduleOn(Worker& worker);

  // Called instead of scheduling a closed cell, by the thread that has the right to consume:
  // empties the queue.
  virtual void DrainClosed() = 0;
  // Returns the scheduler of a cell with CellGate::kDispatched.
  virtual Scheduler& dispatcher() const = 0;
  // The counterparts of BeginPark(), EndPark() and a stop for a reentrant cell, which may have
  // several suspended turns. ParkBeside() returns false if the cell is ending.
  virtual bool ParkBeside(ScheduledTurn& turn) = 0;
  virtual void UnparkBeside(ScheduledTurn& turn) = 0;
  virtual void CancelParked() = 0;

  // Links closed cells in a list of their owner. A closed cell is never in a run queue again, so
  // the link is free.
  Runnable* next_closed() const { return run_next_; }
  void SetNextClosed(Runnable* next) { run_next_ = next; }

  // The members are ordered for size: the first fills the tail padding of Cell, the last leave
  // theirs to the derived classes.
  std::atomic<uint32_t> signals_{0};

 private:
  friend class CellList;

  Scheduler& scheduler() const;
  void Schedule();
  void WakeAtGate();
  void CancelParkedWait();

  Environment* const environment_;

 protected:
  Mailbox queue_;
  union {
    Runnable* run_next_ = nullptr;  // in a run queue
    ScheduledTurn* parked_turn_;    // the suspended turn while park_ is set; unused if reentrant
  };
  mutable ParkMark park_;
  CellGate gate_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_RUNNABLE_H_
