// Tells the errors that a later try of the same message may not meet from those that the message
// causes. Durable channels, feeds, subscriptions, producers and work pools share these rules.
// Thread-safe.

#ifndef QUERN_CHANNEL_SRC_LOCAL_PASSING_ERRORS_H_
#define QUERN_CHANNEL_SRC_LOCAL_PASSING_ERRORS_H_

#include <string_view>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/status.h"

namespace quern::channel {

// Returns true if a receiver has refused a message that a newer program can read: one with a new
// type, a new alternative of a variant, or a wider integer (docs/use/codec.md).
inline bool NeedsNewerProgram(const Status& error) {
  return internal::HasCause(error, internal::ErrorCause::kUnknownValue) ||
         internal::HasCause(error, internal::ErrorCause::kReceiverTooOld);
}

// Returns true if a handler has thrown by taking the value() of a call that a stop has cancelled.
inline bool ThrewAtAStop(const Status& error) {
  return internal::HasCause(error, internal::ErrorCause::kThrewAtAStop);
}

// Returns true for an error that says nothing against the message, and may pass.
inline bool MayPass(const Status& error) {
  return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error) ||
         absl::IsResourceExhausted(error) || absl::IsAborted(error) || absl::IsCancelled(error) ||
         NeedsNewerProgram(error) || ThrewAtAStop(error);
}

// Returns true if the grain with the path `target` has no host or no activation, or the name no actor.
// The code may be any.
inline bool HasNotStarted(const Status& error, std::string_view target) {
  const std::string_view key = target.substr(target.find('/') + 1);
  return internal::HasCause(error, internal::ErrorCause::kNotStarted, target) ||
         (internal::IsNamedKind(target) &&
          internal::HasCause(error, internal::ErrorCause::kNoNamedActor, key));
}

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_PASSING_ERRORS_H_
