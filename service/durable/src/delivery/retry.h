// Rules for trying again that producers, work pools and schedules share. Thread-safe.

#ifndef QUERN_DURABLE_SRC_DELIVERY_RETRY_H_
#define QUERN_DURABLE_SRC_DELIVERY_RETRY_H_

#include <cstdint>
#include <string>

#include "local/passing_errors.h"
#include "quern/delivery/limits.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/status.h"
#include "quern/support/backoff.h"

namespace quern::delivery {

using channel::MayPass;

// Returns the pause after `failures` failures in a row: an exponential backoff. `jitter` takes up to
// a quarter off, so that the senders of one receiver do not return together.
inline Duration PauseAfter(uint64_t failures, uint64_t jitter,
                           support::Backoff backoff = {kResendPauseMin, kResendPauseMax}) {
  if (failures == 0) return Duration::zero();
  const Duration pause = backoff.At(static_cast<int64_t>(failures - 1));
  return pause - pause * static_cast<int64_t>(jitter % 256) / 1024;
}

// Returns true if the store may hold a message whose parking has failed with `error`. `before` is the
// result for the try before. A store that is missing, or can never take the message, does not have it.
inline bool MayBeParked(bool before, const Status& error) {
  const bool never = absl::IsFailedPrecondition(error) || absl::IsInvalidArgument(error) ||
                     absl::IsUnimplemented(error);
  return absl::IsDeadlineExceeded(error) || (before && !never);
}

// Returns the reason for parking a message whose record says that it may be parked already.
inline Status ParkedByPredecessor() {
  return absl::AbortedError(
      "its receiver kept refusing it, and its sender ended while it parked it");
}

// Returns `error` with `what` in front of its message.
inline Status Prefixed(const std::string& what, const Status& error) {
  return internal::Reworded(error, what + ": " + std::string(error.message()));
}

inline Status GivenUpAfter(int tries, const Status& last_error) {
  return Prefixed("given up after " + std::to_string(tries) + (tries == 1 ? " try" : " tries"),
                  last_error);
}

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_RETRY_H_
