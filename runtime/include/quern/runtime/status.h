// Status and StatusOr for expected failures (abseil's, under Quern's names), and the Reason that a
// caller may branch on where the code is too coarse.
//
//   using quern::Reason;
//   quern::Status s = quern::WithReason(absl::AbortedError("cart/42 has moved"), Reason::kMoved);
//   if (quern::ReasonOf(s) == Reason::kMoved) Relocate();
//
// Each code has one meaning, for local and remote calls alike:
//
//   NOT_FOUND            There is no such actor or kind.
//   UNAVAILABLE          The handler has saved and sent nothing; retry elsewhere.
//   DEADLINE_EXCEEDED    The outcome is unknown.
//   RESOURCE_EXHAUSTED   A mailbox or quota is full; back off.
//   ABORTED              The caller lost a race or has an old epoch; resolve the target again.
//   FAILED_PRECONDITION  The handler or the state refuses.
//   CANCELLED            The caller was stopped while it waited.
//   PERMISSION_DENIED    The caller may not do this.
//   INVALID_ARGUMENT     An argument is wrong.
//   DATA_LOSS            A frame or record is corrupt.
//   UNKNOWN              A handler or callback threw an exception.
//   INTERNAL             A bug in Quern, or an OK Status in place of the value of a StatusOr.
//
// If a handler has saved or sent something, the UNAVAILABLE of a later ask or save reaches its caller
// as DEADLINE_EXCEEDED. An error that a handler makes itself keeps its code (IsHandlerError()).

#ifndef QUERN_RUNTIME_STATUS_H_
#define QUERN_RUNTIME_STATUS_H_

#include <string_view>

// The abseil of Debian 12 includes <ciso646>, of which libstdc++ would warn in each program.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wcpp"
#include <absl/base/options.h>
#pragma GCC diagnostic pop

#include <absl/status/status.h>
#include <absl/status/statusor.h>

namespace quern {

using Status = absl::Status;
template <typename T>
using StatusOr = absl::StatusOr<T>;

// Why a call failed, in more detail than its code says. The list is closed. The name travels as the
// status payload "quern.reason". Each reason comes with the code beside it.
enum class Reason {
  kNone,
  kAskCycle,            // FAILED_PRECONDITION
  kMessageTooLarge,     // INVALID_ARGUMENT; of a reply: FAILED_PRECONDITION
  kStaleEpoch,          // ABORTED
  kNotOwner,            // ABORTED
  kMoved,               // ABORTED
  kDcUnreachable,       // UNAVAILABLE; DEADLINE_EXCEEDED if the call had been sent
  kDcStale,             // UNAVAILABLE
  kDcDraining,          // UNAVAILABLE
  kStorageUnavailable,  // UNAVAILABLE
  kDenied,              // PERMISSION_DENIED
  kCancelled,           // CANCELLED
  kResumable,           // DEADLINE_EXCEEDED
  kFinal,               // DEADLINE_EXCEEDED
};

// Returns "ask_cycle", "moved" and so on; "" for kNone.
std::string_view ReasonName(Reason reason);

// Returns the reason with this name, or kNone for an unknown name: a newer peer may send one.
Reason ReasonFromName(std::string_view name);

// Returns `status` with the reason attached. An OK status is returned unchanged.
Status WithReason(Status status, Reason reason);

// Returns the reason that `status` carries, or kNone.
Reason ReasonOf(const Status& status);

// Returns true if a handler has returned or thrown this error, and false if it is the runtime's. Only
// the result of an ask with AskOptions::mark_handler_errors says so. A full outbox or store counts as
// the handler's error if the handler had saved or sent something before.
bool IsHandlerError(const Status& status);

}  // namespace quern

#endif  // QUERN_RUNTIME_STATUS_H_
