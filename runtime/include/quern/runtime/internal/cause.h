// The causes of errors by which Quern's own modules decide, where the code and the public Reason are
// too coarse. A status carries its causes in the payload "quern.cause", so no decision depends on the
// wording of an error, and an error that only quotes another one has none of its causes.
//
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_CAUSE_H_
#define QUERN_RUNTIME_INTERNAL_CAUSE_H_

#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::internal {

inline constexpr char kCausePayload[] = "quern.cause";

// Causes travel between nodes by their names in cause.cc, which must never change.
enum class ErrorCause {
  // The three causes about the receiver of a message. Programs print and compare these frequent
  // errors, so the answer to an ask has them only if Completion::ReadsCauses() returns true.
  kStopped,       // It has stopped or is stopping. Detail: the path, if an actor has ended.
  kNotStarted,    // The grain could not be placed or activated. Detail: its id.
  kNoNamedActor,  // The name has no actor that runs. Detail: the name.

  kUnknownValue,    // The codec met a newer alternative of a variant, or a wider integer.
  kReceiverTooOld,  // The handler has not run: its program cannot read the request or the state.
  kThrewAtAStop,    // A handler took the value() of a call that a stop had cancelled.
  kNoNetwork,       // The System is in no cluster.
  kFromHandler,     // The handler has returned or thrown it. Only some askers want this cause.
  // The state store answers, but had no room. Detail: the milliseconds that another attempt needs.
  kStoreBusy,
  kOverloaded,  // The receiver is in its place, but could not have answered in time.
  kNoMemory,    // The host has refused an activation for lack of memory. It comes with kStoreBusy.

  // The causes that select the advice when a node cannot start.
  kOption,    // Detail: the option of the node that is at fault; empty if no option is.
  kNeedsKey,  // An address beyond this machine needs the cluster's key.
  kNoServer,  // No server answers. Detail: its address; empty while the first attempt lasts.
};

// Returns `status` with this cause beside its other ones. An OK status is returned unchanged. A
// detail counts up to its first newline or ": ", and up to 200 bytes.
Status WithCause(Status status, ErrorCause cause, std::string_view detail = {});

// Returns the detail of the cause, or nothing if `status` does not have the cause.
std::optional<std::string> CauseDetail(const Status& status, ErrorCause cause);

bool HasCause(const Status& status, ErrorCause cause);
bool HasCause(const Status& status, ErrorCause cause, std::string_view detail);

Status WithoutCause(Status status, ErrorCause cause);

// Returns `status` as a program sees it: without the three causes about the receiver.
Status WithoutReceiverCauses(Status status);

// Returns `status` with another text. It keeps its code and all payloads.
Status Reworded(const Status& status, std::string_view text);

// Returns `status` with the causes of `origin`, for an error that gets another code.
Status WithCausesOf(Status status, const Status& origin);

// Returns the error of decoding a request or a state, with kReceiverTooOld if it has kUnknownValue.
Status BlameReceiver(const Status& decoded);

// Returns UNAVAILABLE with the cause kStopped. A handler that passes such an error on while its
// system stops has not failed. `path` names an actor that has ended for good.
Status StopError(std::string_view text, std::string_view path = {});

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_CAUSE_H_
