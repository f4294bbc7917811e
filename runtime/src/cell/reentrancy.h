// The state of a cell that is reentrant (it handles messages while other handlers of it wait) or
// that limits its asks in flight.
//
// One turn of the cell consumes its mailbox. When a handler begins to wait and lets others run, it
// detaches its message and leaves the mailbox to a new turn. It is then "away" until it ends. While
// a handler is away or parked, the cell is pinned: all its turns run on that worker, one at a time.
// Signals that could end or replace the object are deferred until no handler is away.
//
// A handler that is away does not take the mailbox back, so a write of a State holds messages back
// explicitly. Sleeps and locks do not, because they may wait for a handler that has yet to begin.
//
// Belongs to the worker that the cell is pinned to, except for the asks in flight, which are
// thread-safe, and FindParked().

#ifndef QUERN_RUNTIME_SRC_CELL_REENTRANCY_H_
#define QUERN_RUNTIME_SRC_CELL_REENTRANCY_H_

#include <atomic>
#include <cstdint>
#include <vector>

#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/reentrancy.h"
#include "quern/runtime/status.h"
#include "scheduler/runnable.h"

namespace quern::internal {

class ExclusiveSection;

class ReentrancyState {
 public:
  // `at_once`: signals that are never deferred. `mark` says where the cell is pinned.
  ReentrancyState(Reentrancy default_mode, uint32_t max, uint32_t at_once, ParkMark& mark)
      : mode(default_mode), asks_max(max), at_once_(at_once), mark_(mark) {}

  // Counts one more ask. Returns false if `asks_max` are in flight.
  bool TakeSlot() {
    if (asks_.fetch_add(1, std::memory_order_relaxed) < asks_max || asks_max == 0) return true;
    LeaveSlot();
    return false;
  }
  uint32_t asks_in_flight() const { return asks_.load(std::memory_order_relaxed); }
  void LeaveSlot() { asks_.fetch_sub(1, std::memory_order_relaxed); }

  // Enclose a cancellable wait of a turn. Park() returns false while a stop or a failure waits for
  // the handlers that are away: then the turn must not wait.
  bool Park(ScheduledTurn& turn);
  void Unpark(ScheduledTurn& turn);
  // Cancels the waits of all parked turns.
  void CancelParked() const;
  // Returns the parked turn that handles `asked`, else any parked turn, else null. Thread-safe for
  // a caller that has locked the mark.
  const ScheduledTurn* FindParked(const Envelope* asked) const;
  // Answers the asks that parked handlers are handling with `why`.
  void FailParkedAsks(const Status& why) const;

  // Enclose an ask during which no further message begins. EndHold() returns true if no other one
  // is left: then the cell needs a turn.
  void BeginHold() { ++holding_; }
  bool EndHold() { return --holding_ == 0; }
  // Returns true while no further message may begin.
  bool holds_back() const { return holding_ > 0 || ending_; }

  // Pins the cell to `worker` for a handler that lets others run during its wait.
  void BeginAway(const Worker& worker);
  // Ends that handler. The last one gets the deferred signals, which it must give back to the cell.
  // Afterwards another worker may run the cell.
  uint32_t EndAway(const Worker& worker);
  bool has_away() const { return away_ > 0; }

  // Returns the signals to handle now and defers the others until no handler is away. Then it
  // returns the deferred ones too. A deferred stop (`stop`) cancels the handlers that wait.
  uint32_t Sift(uint32_t bits, uint32_t stop);
  // Call before ending or replacing the object. Returns true if other handlers have not ended yet:
  // Sift() then returns `bit` once they have. DeferEnd() also cancels them.
  bool DeferUntilAlone(uint32_t bit);
  bool DeferEnd(uint32_t bit);

  // Messages that are kept for the end of the cell, in order.
  std::vector<Envelope*>& aside() { return aside_; }
  // Removes and returns those of one sender.
  std::vector<Envelope*> TakeAsideFrom(uint64_t sender_id);

  const Reentrancy mode;
  const uint32_t asks_max;              // 0: no limit
  ExclusiveSection* section = nullptr;  // while one lives

 private:
  void UnlockMark(const Worker& worker);

  std::atomic<uint32_t> asks_{0};
  const uint32_t at_once_;
  ParkMark& mark_;
  std::vector<ScheduledTurn*> parked_;  // in cancellable waits; changed under the mark's lock
  int away_ = 0;           // handlers that let others run during a wait and have not ended
  int holding_ = 0;        // asks under way during which no further message begins
  uint32_t deferred_ = 0;  // signals that wait until `away_` is 0
  bool ending_ = false;
  std::vector<Envelope*> aside_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_REENTRANCY_H_
