#include "schedule/checks.h"

#include <chrono>
#include <string_view>

#include <absl/strings/str_cat.h>

namespace quern::schedule {
namespace {

// Returns true for the forms in which absl::LoadTimeZone() takes something other than a zone's name.
bool IsLocalToTheMachine(std::string_view zone) {
  return zone.starts_with('/') || zone.starts_with('.') || zone.starts_with("file:") ||
         zone.starts_with("libc:") || zone.find("..") != std::string_view::npos;
}

}  // namespace

Status CheckId(const ScheduleId& id) {
  if (id.name.size() <= kScheduleNameBytesMax) return id.receiver().Validate();
  return absl::InvalidArgumentError(absl::StrCat("its name has ", id.name.size(),
                                                 " bytes, and at most ", kScheduleNameBytesMax,
                                                 " are allowed"));
}

StatusOr<Recurrence> CheckDefinition(const Definition& definition) {
  if (definition.data.size() > kScheduleDataBytesMax) {
    return WithReason(
        absl::InvalidArgumentError(absl::StrCat("its data have ", definition.data.size(),
                                                " bytes, and at most ", kScheduleDataBytesMax,
                                                " are allowed; keep them in the receiver's state")),
        Reason::kMessageTooLarge);
  }
  if (definition.timeout <= 0 || Duration(definition.timeout) > kTickTimeoutMax) {
    return absl::InvalidArgumentError("its timeout must be above zero, and at most 24 hours");
  }
  if (definition.park_after.value_or(0) < 0) {
    return absl::InvalidArgumentError("its park_after must not be negative");
  }
  if (definition.missed > MissedTicks::kSkip) {
    return absl::InvalidArgumentError("this version of Quern does not know its MissedTicks");
  }
  return Recurrence::Of(definition.timing);
}

StatusOr<Recurrence> CheckNewDefinition(const Definition& definition, WallTime now) {
  if (IsLocalToTheMachine(definition.timing.zone)) {
    return absl::InvalidArgumentError(
        "a zone from a file may differ between nodes; name one, such as Europe/Berlin");
  }
  StatusOr<Recurrence> rule = CheckDefinition(definition);
  // The day is for a delay of just 100 years on a clock that is behind.
  const WallTime latest = WallTimeAfter(now, kScheduleDelayMax + std::chrono::hours(24));
  if (!rule.ok() || rule->First(now, WallTime()) <= latest) return rule;
  return absl::InvalidArgumentError("its first tick is more than 100 years ahead");
}

}  // namespace quern::schedule
