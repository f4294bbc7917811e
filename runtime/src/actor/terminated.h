// The handling of a Terminated. A watch ends when its Terminated reaches the handler, but the same
// message may come again: from the stash, or after a crash (Supervisor::SkipAfter).
//
// Owner only: the watching actor's turn.

#ifndef QUERN_RUNTIME_SRC_ACTOR_TERMINATED_H_
#define QUERN_RUNTIME_SRC_ACTOR_TERMINATED_H_

#include "actor/actor_node.h"
#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

// Ends the watch of a Terminated. Returns false if the message must be dropped, because the watcher
// has called Unwatch() or restarted since it was sent.
bool BeginTerminated(ActorNode& watcher, Envelope& envelope);

// Runs the handler of a Terminated. A Thunk, whose first argument is the watcher's ActorNode.
void RunTerminated(void* node, Envelope* envelope, Context& context);

// Returns true if the envelope holds a Terminated that its handler has not moved out.
bool HoldsTerminated(Envelope& envelope);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_TERMINATED_H_
