// A Turn is one run of an actor or activation. Ask() and Context read it, and a sent message gets
// its sender's id from it. It lives on the stack of the fiber that runs it.

#ifndef QUERN_RUNTIME_SRC_CELL_TURN_H_
#define QUERN_RUNTIME_SRC_CELL_TURN_H_

#include <cstdint>
#include <memory>

#include "messaging/call_chain.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/runtime_waits.h"
#include "scheduler/offload_pool.h"
#include "scheduler/runnable.h"

namespace quern::internal {

// A wait for an answer. It lives on the asker's stack, and its turn points to it during the wait.
// The error of a timeout elsewhere reads it to say which actor waits for which.
struct AnswerWait {
  Cell* target = nullptr;
  const Signature* signature = nullptr;  // of the message that was sent
  Envelope* asked = nullptr;             // held by the asker; null: it waits for one of several
  Time since{};
  bool open = false;  // other handlers of the asker run during the wait
  bool marks_handler_errors = false;
};

// Says what the turn does with a message after its handler has returned.
enum class Disposition : uint8_t { kFinish, kStash, kForward, kUnhandled };

struct Turn : ScheduledTurn {
  Turn(MailboxCell& its, Worker& on);

  MailboxCell* cell = nullptr;       // the same object as `runnable`
  Time deadline = kNever;            // of the ask being handled; nested asks cannot exceed it
  CallChain* inner_chain = nullptr;  // created by the first ask of this handler; counted
  const AnswerWait* wait = nullptr;  // the wait for an answer, while it lasts
  bool consuming = true;             // false: another turn of the cell has the mailbox
  bool piped = false;                // a pipe: its asks do not block the actor
  bool has_group = false;            // it has started a fiber of a FiberGroup
  Disposition disposition = Disposition::kFinish;  // of `envelope`
  bool skipped =
      false;  // a message has ended without its handler; only an actor resets and reads it
  Cell* forward_to = nullptr;  // the target of kForward; counted
  // The cell whose object is being constructed. The Actor base class takes it from here.
  MailboxCell* constructing = nullptr;
  // The mailbox's previous stub. It is freed after the current message, because Detach() may need
  // it again.
  MailboxNode* spent = nullptr;
  // While this is set, so is `inner_chain`, so that the end of a message needs no further test.
  std::unique_ptr<HandlerLocal> handler_local;

  void NoteFailure(const Status& error) const {
    if (handler_local != nullptr) handler_local->failure.Update(error);
  }
};

// Returns the turn that runs on this thread, or null. Every ScheduledTurn is the base of a Turn.
inline Turn* CurrentTurn() { return static_cast<Turn*>(CurrentScheduledTurn()); }
// Returns the turn that waits for the offloaded function on this thread, or null.
inline const Turn* OffloadingTurn() { return static_cast<const Turn*>(OffloadPool::Offloader()); }

// Returns the effects of the handler that the calling code belongs to, or null.
inline HandlerEffects* EffectsOfCaller() {
  const Turn* turn = CurrentTurn();
  if (turn == nullptr) turn = OffloadingTurn();
  return turn == nullptr ? nullptr : &turn->effects;
}

// Returns the call chain of the message being handled, or null. A borrowed pointer.
inline CallChain* AskersOf(const Turn& turn) {
  return turn.envelope != nullptr && turn.envelope->is_ask() ? turn.envelope->ask().chain : nullptr;
}

// Returns true if other handlers of the actor may run while this turn waits. They may not if it
// runs a hook or a fiber of a group.
inline bool MayBeOpen(const Turn& turn) {
  return turn.envelope != nullptr && turn.cancellable && !turn.in_group;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_TURN_H_
