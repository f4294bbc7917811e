#include "workflow/verdict.h"

#include <absl/strings/cord.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/provider_error.h"
#include "quern/workflow/api.h"

namespace quern::workflow {
namespace {

// Returns true if a program could not read a state or a request. A rollback or a repair can change that.
bool IsUnreadable(const Status& status) {
  return absl::IsDataLoss(status) ||
         internal::HasCause(status, internal::ErrorCause::kReceiverTooOld);
}

// An error of the runtime is a result only if it is about the request, which no retry can change.
Verdict JudgeOwnError(const Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kCancelled:
      return Verdict::kRetry;
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kOutOfRange:
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kPermissionDenied:
      return Verdict::kResult;
    default:
      return Verdict::kStall;
  }
}

}  // namespace

bool IsTransient(const Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsResourceExhausted(status) || ReasonOf(status) == Reason::kCancelled ||
         (absl::IsAborted(status) && ReasonOf(status) != Reason::kNone);
}

Verdict Judge(const Status& status, const internal::StepReport& report, bool may_have_run,
              uint32_t failures) {
  if (status.ok()) return Verdict::kResult;
  if (IsUnreadable(status) || ReasonOf(status) == Reason::kFinal) return Verdict::kStall;
  if (IsTransient(status)) return Verdict::kRetry;
  if (report.is_own_error) return JudgeOwnError(status);
  // A provider answers so while the request with this key still runs (draft-ietf-httpapi-idempotency-key-header,
  // "Error Handling"). It may also be a true conflict.
  if (may_have_run && report.has_sent_key && status.GetPayload(internal::kProviderPayload) == "409")
    return failures < kWorkflowConflictsMax ? Verdict::kRetry : Verdict::kStall;
  return Verdict::kResult;
}

Status ErrorOfRetried(const Status& status) {
  const auto provider = status.GetPayload(internal::kProviderPayload);
  if (provider != "409" || IsTransient(status)) return status;
  Status unknown = absl::DeadlineExceededError(absl::StrCat(
      status.message(), ": an earlier attempt may still run, so its outcome is unknown"));
  unknown.SetPayload(internal::kProviderPayload, *provider);
  return unknown;
}

}  // namespace quern::workflow
