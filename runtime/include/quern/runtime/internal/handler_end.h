// Lets higher modules act when the running handler of a grain ends, before its reply leaves. Users never include
// this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_HANDLER_END_H_
#define QUERN_RUNTIME_INTERNAL_HANDLER_END_H_

#include <functional>

#include "quern/runtime/status.h"

namespace quern::internal {

struct HandlerEnd {
  bool failed = false;  // it has thrown or returned an error, or its asker has given up
  // A call with an idempotency key has two ends: one before its reply is stored, and the last one after that.
  bool is_last = true;
};

// It may suspend. Its error replaces a reply that is OK.
using HandlerEndStep = std::function<Status(const HandlerEnd&)>;

// Has `step` run at the end of the calling handler, unless `owner` has already added one. A Deferred that
// answers within the handler counts as its end. Returns false if the caller is neither a handler of a grain nor a
// fiber of one, or is within a transaction.
bool AtHandlerEnd(const void* owner, HandlerEndStep step);

// It runs on any thread, and may outlive the grain. If it returns an error, the activation loses its state before
// its next message.
using LateFailureStep = std::function<Status()>;

// Has `step` run if the calling handler leaves its ask to a Deferred, which then fails. It replaces an earlier one
// of that handler. Call it only after AtHandlerEnd() has returned true.
void AtLateFailure(LateFailureStep step);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HANDLER_END_H_
