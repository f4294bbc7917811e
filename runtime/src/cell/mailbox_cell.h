// A MailboxCell is a cell that handles messages. ActorCell and Activation derive from it and define
// what messages and signals mean.
//
// A cell's handlers and hooks run only in its turns. A turn takes signals first, then messages.
// After SystemOptions::turn_messages or turn_time the cell goes to the back of the run queue.
//
// Lifetime: the owner (the parent's table of children, the grain host) must hold the cell until its
// turn has called Close() and OnSignals() or OnMessage() has returned kStopped. The turn does not
// touch the cell afterwards. Refs may hold it longer: a closed cell refuses what is sent to it.

#ifndef QUERN_RUNTIME_SRC_CELL_MAILBOX_CELL_H_
#define QUERN_RUNTIME_SRC_CELL_MAILBOX_CELL_H_

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <string_view>

#include "cell/message_receiver.h"
#include "quern/runtime/internal/handler_table.h"

namespace quern::internal {

class ActorTimers;
class OpenWork;

// A snapshot of a handler that waits, for other threads.
struct ParkedAsk {
  std::string_view message;         // the message it handles; empty in a hook
  CellPtr<Cell> target;             // the cell that must answer; null: it waits for something else
  const Envelope* asked = nullptr;  // what it asked; only for comparison, it may be freed
  std::string_view asked_name;
  Time begun = kNever;  // when the target began it; kNever: not yet
  Time since{};
};

// Tells the turn how to continue.
enum class TurnResult : uint8_t {
  kContinue,
  kStopped,  // the cell is closed; the turn must not touch it again
};

class MailboxCell : public MessageReceiver {
 public:
  static constexpr uint32_t kOwnSignals = 1u << 16;  // the first bit for the kinds of cell

  // Returns the cell's timers, creating them if `make`. Null if there are none, or if `make` and
  // the cell is stopping. Own turn only.
  virtual ActorTimers* Timers([[maybe_unused]] bool make) { return nullptr; }

  // Returns the counter of open work, or null if the cell never ends for being idle and need not
  // count. Always returns the same pointer. Thread-safe.
  virtual OpenWork* open_work() { return nullptr; }

  // Returns the gate that holds what the cell sends, or null if it has never needed one. Thread-safe.
  virtual OutputGate* output_gate() const { return nullptr; }

  // Returns true while a hook waits for the state store. Thread-safe.
  virtual bool in_store() const { return false; }
  // Returns true if `waiter` waits, itself or through its asks, for the end of this cell.
  // Thread-safe.
  virtual bool StopAwaitedBy([[maybe_unused]] const Cell& waiter) const { return false; }

  // Called when a handler returned an error for a tell, which has no asker to receive it. Own turn
  // only.
  virtual void OnReturnedError(Turn&, const Status&) {}

  // Returns true if a tell that a stop of this cell cuts off now is lost work of the program. Own
  // turn only.
  virtual bool LosesWork() const { return true; }

  // Returns true if the asks of this cell fail with all their causes. During the system's stop they
  // do, because ReportFailedTell() reads an error that a handler passes on. Thread-safe.
  virtual bool ReadsCauses() const { return services().stopping(); }

  // Describes a waiting handler in `*seen`: the one that handles `asked` if there is one, else any.
  // Returns false if no handler waits. Thread-safe.
  bool InspectParked(ParkedAsk* seen, const Envelope* asked) const;

  // Returns the reentrancy state; the cell must have one. Thread-safe.
  ReentrancyState* Interleaving() const;
  // Returns null if the cell is neither reentrant nor limits its asks in flight. Own turn only.
  ReentrancyState* reentrancy() const {
    return (extras_used_ & kReentrancy) == 0 ? nullptr : Interleaving();
  }
  // Enclose each wait for an answer on a reentrant cell's own turn. If `open`, other handlers run
  // during the wait; otherwise messages that have not begun are held back. Pass the result of
  // BeginAnswerWait() to EndAnswerWait().
  bool BeginAnswerWait(Turn& turn, bool open);
  void EndAnswerWait(bool holds);

  // Returns true if the caller runs in a turn of this cell. Thread-safe.
  bool OnOwnTurn() const {
    const Turn* turn = CurrentTurn();
    return turn != nullptr && turn->cell == this;
  }

  // Runnable:
  void AwaitOtherHandlers(ScheduledTurn& turn) final;
  NextStep LookAhead() const override;
  void RunSignalTurn(Worker& worker) override;
  std::string_view ClassName() const override { return "(grains)"; }

 protected:
  MailboxCell(CellServices* services, uint64_t id) : MessageReceiver(services, id) {}

  // An ask that has waited so long behind other messages is a reason to look for overload.
  static constexpr Duration kQueueStandsAfter = std::chrono::milliseconds(1);

  // kReleased: the turn must not access the cell any more, because it may run on another worker or
  // have been freed.
  enum class TurnEnd : uint8_t { kReleased, kBudgetUsed };

  // message_loop.h. Each kind implements RunTurn() as TurnOf(*this, worker), and RunMessages(),
  // which runs a turn that is being measured, as MessageLoop(*this, ..).
  template <typename Kind>
  void TurnOf(Kind& self, Worker& worker);
  template <typename Kind>
  TurnEnd MessageLoop(Kind& self, Turn& turn, int clock_mask);
  virtual TurnEnd RunMessages(Turn& turn, int clock_mask) = 0;

  // Handles signals; `bits` have been cleared in signals_. The first turn calls it before any
  // message. Own turn only.
  virtual TurnResult OnSignals(Turn& turn, uint32_t bits) = 0;

  // Handles one message. It must end the envelope (RunMessage, DropEnvelope) or take it out of the
  // mailbox (Detach) before it returns. May suspend.
  virtual TurnResult OnMessage(Turn& turn, Envelope* envelope) = 0;

  // Called after the last message of a turn, before the cell goes idle or yields.
  virtual void OnTurnEnd(Turn&) {}

  // Called with what a handler or hook threw, while turn.envelope is still set. Own turn only.
  virtual void OnThrown(Turn&, const std::exception_ptr&) {}

  // Returns true if a message whose handler threw the error will be handled again. The function has
  // then put it back. Own turn only.
  virtual bool KeepsForRetry(Turn&, Envelope*, const Status&) { return false; }

  // Returns true until every handler that let others run during a wait has ended. Own turn only.
  bool HasAwayTurns() const { return reentrant() && Interleaving()->has_away(); }
  // Call before ending or replacing the object. Returns true if other handlers have not ended yet;
  // OnSignals() then receives `bit` once they have. DeferEnd() also cancels them. Own turn only.
  bool DeferUntilAlone(uint32_t bit) { return reentrant() && Interleaving()->DeferUntilAlone(bit); }
  bool DeferEnd(uint32_t bit) { return reentrant() && Interleaving()->DeferEnd(bit); }

  // The exception of a handler as UNKNOWN with its what(); null if it threw nothing.
  using Failed = std::unique_ptr<const Status>;

  // Runs the handler `thunk` on `self`, answers an ask and ends the envelope. If the handler
  // throws, the ask is answered with that error, which is also returned. An error that the handler
  // returns is not a failure here. An ask whose deadline has passed is not run.
  Failed RunMessage(Turn& turn, Envelope* envelope, Thunk thunk, void* self);  // message_loop.h

  // Runs `fn` as the body of a hook such as OnStart, without a deadline of its own. An exception
  // becomes a Status, whose message begins with `hook`.
  Status RunGuarded(Turn& turn, std::string_view hook, const std::function<Status(Context&)>& fn);

  // Sends the ticks that are due. An exception of a message's copy constructor becomes a Status.
  Status FireTimers(Turn& turn);

 private:
  TurnEnd RunSampled(Turn& turn);
  TurnResult RunSignals(Turn& turn);
  void EndWakeMarker(Turn& turn, const Envelope& marker);
  // Reads the clock after `handled` messages of a turn that began at `started`, and returns true if
  // the turn must end. Makes the clock be read less often while messages are quick.
  bool BudgetUsed(Turn& turn, int handled, Time* started, int* clock_mask);
  // Begins an ask, or a message with an EnvelopeExtra. Returns false if it must not be handled any
  // more (the asker has given up, the timer was cancelled); the envelope has then been ended.
  bool BeginAskOrExtra(Turn& turn, Envelope* envelope);
  // Ends an ask that has its answer, or whose deadline has passed.
  void DropLateAsk(Turn& turn, Envelope* envelope);
  // Ends a message whose handler threw.
  Failed EndThrown(Turn& turn, Envelope* envelope, std::unique_ptr<std::exception_ptr> thrown);
  // Ends the turn of a handler that has let others run. The last such handler hands the deferred
  // signals back to the cell.
  void EndAway(Turn& turn);

  // Runnable:
  bool ParkBeside(ScheduledTurn& turn) final;
  void UnparkBeside(ScheduledTurn& turn) final;
  void CancelParked() final;
};

inline Turn::Turn(MailboxCell& its, Worker& on) : cell(&its) {
  runnable = &its;
  cell_id = its.id();
  worker = &on;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_MAILBOX_CELL_H_
