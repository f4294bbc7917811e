#include "workflow/wake_part.h"

#include <utility>

#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/record_format.h"
#include "schedule/wake_up.h"
#include "workflow/progress.h"

namespace quern::workflow {
namespace {

// The heads of the part.
constexpr char kPolled[] = "p";
constexpr char kWithEntry[] = "e";

}  // namespace

WakePart::WakePart(GrainBase* grain, const Record& value, std::function<Status()> on_wake)
    : RecordPart(grain, internal::kWorkflowPart), value_(value), on_wake_(std::move(on_wake)) {}

Status WakePart::Load() {
  if (head().empty() && content().value.exists) {
    return absl::FailedPreconditionError(
        "its state is that of a grain, not of a workflow: choose another kind");
  }
  has_entry_ = head() == kWithEntry;
  due_ = content().wake_at;
  return absl::OkStatus();
}

StatusOr<internal::PartChange> WakePart::Collect(bool clears) {
  std::optional<WallTime> due = NextAction(value_);
  if (due == value_.scheduled) due.reset();
  if (stays_due_ && IsUnderWay(value_)) due = kAlwaysDue;
  if (due.has_value() && !ticks()) schedule::ReportClock(internal::OwnActivation::Get()->system());
  const bool expires = !IsUnderWay(value_) && value_.due != WallTime::max();
  const auto apply = [this, clears, due, expiry = expires ? value_.due : std::nullopt] {
    due_ = due;
    set_head(clears ? "" : has_entry_ ? kWithEntry : kPolled);
    content().parts[name()].last_due = expiry;
  };
  return internal::PartChange{.apply = apply, .adds_work = due.has_value()};
}

StatusOr<bool> WakePart::ArrangeWakeUp(bool in_commit) {
  const internal::OwnActivation own = internal::OwnActivation::Get().value();
  StatusOr<bool> is_polled = schedule::ArrangeWakeUp(own.system(), own.id(), in_commit);
  has_entry_ |= !is_polled.value_or(true);
  if (is_polled.ok() || absl::IsFailedPrecondition(is_polled.status())) return is_polled;
  return absl::UnavailableError("no wake-up entry was stored: " + is_polled.status().ToString());
}

}  // namespace quern::workflow
