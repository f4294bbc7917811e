// Runs one turn of a cell, from the run queue to idle. This is the code that runs for every
// message. It is instantiated for each kind of cell, so that the compiler can inline the kind's
// hooks. A kind is `final`, declares MailboxCell a friend, and defines
//
//   void Kind::RunTurn(Worker& worker) { TurnOf(*this, worker); }
//   MailboxCell::TurnEnd Kind::RunMessages(Turn& turn, int clock_mask) {
//     return MessageLoop(*this, turn, clock_mask);
//   }

#ifndef QUERN_RUNTIME_SRC_CELL_MESSAGE_LOOP_H_
#define QUERN_RUNTIME_SRC_CELL_MESSAGE_LOOP_H_

#include <exception>
#include <memory>
#include <utility>

#include <boost/context/fiber.hpp>

#include "base/always_inline.h"
#include "cell/disposition.h"
#include "cell/mailbox_cell.h"
#include "memory/blocks.h"
#include "messaging/prefetch.h"
#include "quern/runtime/context.h"
#include "scheduler/schedule.h"
#include "scheduler/worker.h"

namespace quern::internal {

// Drops the call chain and the headers of the message that was handled.
void ReleaseParts(Turn& turn);
// Ends the handling of one envelope: pushes held tells, and resets what belongs to the message.
inline void EndMessage(Turn& turn) {
  turn.worker->tells().End();
  turn.envelope = nullptr;
  turn.deadline = kNever;
  if (turn.inner_chain != nullptr || !turn.headers.empty()) ReleaseParts(turn);
}

// Frees the mailbox's previous stub, without a function call for a tell.
QUERN_ALWAYS_INLINE void FreeHandled(Worker& worker, MailboxNode* spent) {
  if (spent == nullptr) return;
  auto* envelope = static_cast<Envelope*>(spent);
  if (envelope->is_ask()) {
    ReleaseBlock(envelope);
  } else {
    FreeBlockTo(worker.blocks(), envelope, envelope->size_class);
  }
}

template <typename Kind>
QUERN_ALWAYS_INLINE void MailboxCell::TurnOf(Kind& self, Worker& worker) {
  if (reentrant()) [[unlikely]] {
    // While a handler of this cell is suspended, all turns must run on its worker.
    Worker* pinned = parked_worker();
    if (pinned != nullptr && pinned != &worker) return ScheduleOn(*pinned);
  }
  Turn turn(*this, worker);
  worker.SetTurn(&turn);
  TurnEnd end;
  if (worker.counts().SampleDue()) [[unlikely]] {
    end = RunSampled(turn);
  } else {
    end = MessageLoop(self, turn, worker.clock_mask());
  }
  worker.SetTurn(nullptr);
  worker.tells().EndTurn();  // constructors and destructors may have told
  // In every other case another worker may run the cell by now, or may have freed it.
  if (end == TurnEnd::kBudgetUsed) worker.queue().PushBack(this);
}

template <typename Kind>
QUERN_ALWAYS_INLINE MailboxCell::TurnEnd MailboxCell::MessageLoop(Kind& self, Turn& turn,
                                                                  int clock_mask) {
  const Time began = turn.worker->now();
  Time started = kNever;
  int handled = 0;
  // Signals come before the next message. A signal that this load misses is not lost: it has pushed
  // a wake-up marker, which keeps the mailbox from going idle, or LeaveWaiting() finds it.
  for (;;) {
    if (signals_.load(std::memory_order_seq_cst) != 0 && RunSignals(turn) == TurnResult::kStopped) {
      return TurnEnd::kReleased;
    }
    if (!self.Accepting() || (reentrant() && Interleaving()->holds_back())) [[unlikely]] {
      turn.over = true;
      if (LeaveWaiting()) return TurnEnd::kReleased;
      turn.over = false;
      continue;
    }
    Envelope* envelope = extras_used_ == 0 ? nullptr : TakeFromExtras(turn);
    if (envelope == nullptr) {
      envelope = static_cast<Envelope*>(queue_.Pop(&turn.spent));
      if (envelope == nullptr) {
        self.OnTurnEnd(turn);
        turn.over = true;
        if (queue_.TryIdle()) return TurnEnd::kReleased;
        turn.over = false;
        continue;
      }
      // In a chain of tells each message names one further back. Fetching that one now hides the
      // time that it takes from the sender's cache to this one.
      PrefetchToRead(NamedBy(*envelope));
      // Other messages of a backlog have left the cache, so the next one loads during this handler.
      if (const MailboxNode* behind = envelope->next.load(std::memory_order_relaxed))
        PrefetchLines(behind, 2 * sizeof(Envelope));
      if (envelope->is_wake_marker()) [[unlikely]] {
        EndWakeMarker(turn, *envelope);
        continue;
      }
    }
    const TurnResult result = self.OnMessage(turn, envelope);
    if (result == TurnResult::kStopped) [[unlikely]] {
      return TurnEnd::kReleased;
    }
    // During a wait the handler left the mailbox to another turn (BeginAnswerWait), which may be
    // under way: do not touch the mailbox.
    if (!turn.consuming) [[unlikely]] {
      turn.over = true;
      EndAway(turn);
      return TurnEnd::kReleased;
    }
    FreeHandled(*turn.worker, std::exchange(turn.spent, nullptr));
    if ((++handled & clock_mask) == 0 && BudgetUsed(turn, handled, &started, &clock_mask)) {
      self.OnTurnEnd(turn);
      return TurnEnd::kBudgetUsed;
    }
    if (const auto* next = static_cast<const Envelope*>(queue_.First()); next != nullptr) {
      if (next->is_ask() && turn.worker->now() - began >= kQueueStandsAfter) [[unlikely]] {
        GuardAgainstOverload(turn.worker->now() - began);
      }
    } else if (extras_used_ == 0 && self.Accepting()) {
      // Signal() reschedules an idle cell, so signals need not be checked before going idle.
      self.OnTurnEnd(turn);
      turn.over = true;
      if (queue_.TryIdle()) return TurnEnd::kReleased;
      turn.over = false;
    }
  }
}

// Like FinishEnvelope(), but without a function call if there is nothing to do: the message is a
// tell without a destructor, and the mailbox still holds its node.
QUERN_ALWAYS_INLINE void FinishHandled(Envelope* envelope) {
  constexpr uint8_t kRare = Envelope::kAsk | Envelope::kExtra | Envelope::kShared;
  const bool stays = (envelope->flags & (kRare | Envelope::kQueued)) == Envelope::kQueued;
  if (!stays || envelope->signature->destroy_message != nullptr) FinishEnvelope(envelope);
}

QUERN_ALWAYS_INLINE MailboxCell::Failed MailboxCell::RunMessage(Turn& turn, Envelope* envelope,
                                                                Thunk thunk, void* self) {
  constexpr uint8_t kRare = Envelope::kAsk | Envelope::kExtra;
  if ((envelope->flags & kRare) != 0 && !BeginAskOrExtra(turn, envelope)) return nullptr;
  turn.envelope = envelope;
  Context context(&turn);
  // A raw pointer, so that the usual path has nothing to destroy.
  std::exception_ptr* thrown = nullptr;
  try {
    thunk(self, envelope, context);
  } catch (const boost::context::detail::forced_unwind&) {
    throw;
  } catch (...) {
    thrown = new std::exception_ptr(std::current_exception());
  }
  if (thrown != nullptr) [[unlikely]] {
    return EndThrown(turn, envelope, std::unique_ptr<std::exception_ptr>(thrown));
  }
  EndMessage(turn);
  if (turn.disposition != Disposition::kFinish) [[unlikely]] {
    CarryOut(turn, envelope);
  } else {
    FinishHandled(envelope);
  }
  return nullptr;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_MESSAGE_LOOP_H_
