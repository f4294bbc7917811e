// Refuses messages that will not be handled: a tell becomes a dead letter, an ask is answered with
// an error. Thread-safe, unless stated otherwise.

#ifndef QUERN_RUNTIME_SRC_CELL_REFUSALS_H_
#define QUERN_RUNTIME_SRC_CELL_REFUSALS_H_

#include "quern/runtime/dead_letter.h"
#include "quern/runtime/internal/cell.h"

namespace quern::internal {

class MessageReceiver;
class QueueFaults;

// Ends a message for a cell that has stopped. An ask is answered UNAVAILABLE.
void RefuseStopped(const MessageReceiver& cell, Envelope* envelope);

// Ends a message for which a policy mailbox had no room. An ask is answered RESOURCE_EXHAUSTED.
void RefuseFull(const MessageReceiver& cell, Envelope* envelope, DeadLetterReason reason);

// Ends a message for which the cell has no handler in its present state. An ask is answered
// FAILED_PRECONDITION.
void RefuseUnhandled(const MessageReceiver& cell, Envelope* envelope);

// Ends a message for another reason, or because the system is stopping. An ask is answered `why`.
void Refuse(const MessageReceiver& cell, Envelope* envelope, DeadLetterReason reason, Status why);

// Ends the messages that the queue of a policy mailbox has destroyed; an ask is answered
// RESOURCE_EXHAUSTED. If the program's code has thrown on the message `refused`, that ends with
// UNKNOWN. An exception without such a message is logged.
void EndQueueFaults(const MessageReceiver& cell, const QueueFaults& faults,
                    Envelope* refused = nullptr);

// The functions below detect asks that cannot be answered while their askers wait, and fail them
// with the reason at once instead of letting them time out. There are two cases:
//
//   A child has failed and waits for its parent's decision, and the parent waits for the child.
//   OnStart, OnActivate or OnStop asks an actor that waits for this start or stop.
//
// While a cell is screened, senders check their asks before they post them. An ask that is pushed
// while the screening begins may be missed and then times out, as do asks that already wait in a
// policy mailbox, which is not searched.

// Begins to screen the cell, and fails the queued asks that cannot be answered. SetScreened(false)
// ends it. Own turn only.
void ScreenAsks(MessageReceiver& cell);
// Fails the queued asks for which MessageReceiver::Hopeless() returns an error. Own turn only.
void FailUnanswerableAsks(MessageReceiver& cell);
// Ends an arriving ask that cannot be answered. Returns false if it may be posted. Thread-safe.
bool RefuseUnanswerable(const MessageReceiver& cell, Envelope* envelope);

// Returns the error for an ask cycle: a hook of `cell` asks `awaited`, which waits for that hook to
// end.
Status HookCycle(const Cell& cell, const Cell& awaited);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_REFUSALS_H_
