// Tells the errors that a later try of the same message may not meet from those that the message
// causes. Feeds, subscriptions, producers and work pools share these rules. Thread-safe.

#ifndef QUERN_CHANNEL_SRC_LOCAL_PASSING_ERRORS_H_
#define QUERN_CHANNEL_SRC_LOCAL_PASSING_ERRORS_H_

#include <absl/strings/match.h>

#include "quern/runtime/status.h"

namespace quern::channel {

// Returns true if a receiver has refused a message that a newer program can read: one with a new
// type, a new alternative of a variant, or a wider integer (docs/use/codec.md). Only the code and the
// text of such an error arrive from an older node, so the text decides.
inline bool NeedsNewerProgram(const Status& error) {
  const auto says = [&](const char* text) { return absl::StrContains(error.message(), text); };
  if (absl::IsNotFound(error)) return says("may run an older program than the sender");
  return absl::IsDataLoss(error) && (says("does not have that alternative of the variant") ||
                                     says("the number is too large for its type"));
}

// Returns true if a handler has thrown by taking the value() of a call that a stop has cancelled.
inline bool ThrewAtAStop(const Status& error) {
  return absl::IsUnknown(error) &&
         absl::StrContains(error.message(), " threw: Bad StatusOr access: CANCELLED") &&
         absl::StrContains(error.message(), " is stopping");
}

// Returns true for an error that says nothing against the message, and may pass.
inline bool MayPass(const Status& error) {
  return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error) ||
         absl::IsResourceExhausted(error) || absl::IsAborted(error) || absl::IsCancelled(error) ||
         NeedsNewerProgram(error) || ThrewAtAStop(error);
}

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_PASSING_ERRORS_H_
