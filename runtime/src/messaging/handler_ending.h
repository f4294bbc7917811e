// A HandlerEnding holds the steps of AtHandlerEnd(). The turn of their handler owns it. Owner only.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_HANDLER_ENDING_H_
#define QUERN_RUNTIME_SRC_MESSAGING_HANDLER_ENDING_H_

#include <utility>
#include <vector>

#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/internal/handler_end.h"
#include "scheduler/runnable.h"

namespace quern::internal {

struct HandlerEnding {
  std::vector<std::pair<const void*, HandlerEndStep>> steps;
  bool failed = false;  // the handler of a tell has returned an error
};

// Runs the steps, of which the turn must have some, and returns their first error. Suspends.
Status RunHandlerEnding(ScheduledTurn& turn, HandlerEnd end);

// Does that when the handler has put its reply into `ask`, and replaces the reply after an error.
void RunHandlerEnding(ScheduledTurn& turn, Envelope* ask, bool is_last);

// Runs the steps that no reply has run. Call it after each handler of a grain.
inline void EndHandler(ScheduledTurn& turn, bool failed) {
  if (turn.ending != nullptr) [[unlikely]]
    RunHandlerEnding(turn, {.failed = failed}).IgnoreError();
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_HANDLER_ENDING_H_
