// Runs the steps of AtHandlerEnd(). Owner only.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_HANDLER_ENDING_H_
#define QUERN_RUNTIME_SRC_MESSAGING_HANDLER_ENDING_H_

#include "quern/runtime/internal/envelope.h"
#include "scheduler/handler_steps.h"
#include "scheduler/runnable.h"

namespace quern::internal {

// Runs the steps, of which the turn must have some, and returns their first error. Suspends.
Status RunHandlerEnding(ScheduledTurn& turn, HandlerEnd end);

// Does that when the handler has put its reply into `ask`, and replaces the reply after an error.
void RunHandlerEnding(ScheduledTurn& turn, Envelope* ask, bool is_last);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_HANDLER_ENDING_H_
