// UNAVAILABLE promises that a retry is safe. These functions keep that promise once a handler has
// saved or sent something, and tell a handler's errors from those of the runtime.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_HANDLER_ERROR_H_
#define QUERN_RUNTIME_SRC_MESSAGING_HANDLER_ERROR_H_

#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Returns `error` for an ask whose handler has had an effect: UNAVAILABLE becomes DEADLINE_EXCEEDED.
// RESOURCE_EXHAUSTED becomes the handler's error, because clients repeat a call after the runtime's.
Status AfterEffects(const Status& error);

// Returns `error` with the mark that IsHandlerError() looks for.
Status AsHandlerError(Status error);

// Marks the error of a filter or of OnActivate. It is not the runtime's, although IsHandlerError() is false.
Status AsRefusalOfProgram(Status error);

// Returns `error` without the causes that the asker of `ask` does not want.
Status ForAsker(Envelope& ask, Status error);

// Rewrites the error that a handler has put into the reply slot of `ask`, which it has claimed.
void ReviseError(Envelope* ask, bool had_effects);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_HANDLER_ERROR_H_
