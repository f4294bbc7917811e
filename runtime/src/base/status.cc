#include "quern/runtime/status.h"

#include <array>
#include <string>
#include <utility>

#include <absl/strings/cord.h>

#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/tell_result.h"

namespace quern {
namespace {

constexpr char kReasonPayload[] = "quern.reason";
constexpr char kOutcomePayload[] = "quern.activation_outcome";

constexpr std::array<std::pair<Reason, std::string_view>, 14> kReasonNames{{
    {Reason::kNone, ""},
    {Reason::kAskCycle, "ask_cycle"},
    {Reason::kMessageTooLarge, "message_too_large"},
    {Reason::kStaleEpoch, "stale_epoch"},
    {Reason::kNotOwner, "not_owner"},
    {Reason::kMoved, "moved"},
    {Reason::kDcUnreachable, "dc_unreachable"},
    {Reason::kDcStale, "dc_stale"},
    {Reason::kDcDraining, "dc_draining"},
    {Reason::kStorageUnavailable, "storage_unavailable"},
    {Reason::kDenied, "denied"},
    {Reason::kCancelled, "cancelled"},
    {Reason::kResumable, "resumable"},
    {Reason::kFinal, "final"},
}};

}  // namespace

std::string_view ReasonName(Reason reason) {
  for (const auto& [value, name] : kReasonNames) {
    if (value == reason) return name;
  }
  return "";
}

Reason ReasonFromName(std::string_view name) {
  for (const auto& [value, known] : kReasonNames) {
    if (known == name) return value;
  }
  return Reason::kNone;
}

Status WithReason(Status status, Reason reason) {
  if (!status.ok() && reason != Reason::kNone) {
    status.SetPayload(kReasonPayload, absl::Cord(std::string(ReasonName(reason))));
  }
  return status;
}

Reason ReasonOf(const Status& status) {
  const auto payload = status.GetPayload(kReasonPayload);
  return payload.has_value() ? ReasonFromName(std::string(*payload)) : Reason::kNone;
}

Status AsActivationOutcome(Status failure) {
  if (!failure.ok()) failure.SetPayload(kOutcomePayload, absl::Cord());
  return failure;
}

bool IsActivationOutcome(const Status& status) {
  return status.GetPayload(kOutcomePayload).has_value();
}

Status WithoutOutcomeMark(Status status) {
  status.ErasePayload(kOutcomePayload);
  return status;
}

std::string_view TellResultName(TellResult result) {
  static constexpr std::string_view kResults[] = {"accepted", "full", "stopped", "unreachable"};
  return kResults[static_cast<size_t>(result)];
}

}  // namespace quern

// Abseil calls this when an OK status becomes a StatusOr, as in `return state.Save();`. Its own definition
// returns INTERNAL too, but aborts first if Abseil was built without NDEBUG, as Debian's is. This one replaces
// that of a shared Abseil. It is weak, so that a static Abseil still links.
[[gnu::weak]] void absl::internal_statusor::Helper::HandleInvalidStatusCtorArg(
    absl::Status* status) {
  *status = absl::InternalError(
      "an OK Status was returned where a StatusOr needs a value: return the value, for example by "
      "SaveThen(value) instead of Save()");
}
