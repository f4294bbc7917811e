#include "methods/workflows_rows.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <tuple>
#include <vector>

#include "quern/admin/limits.h"
#include "text/text.h"

namespace quern::admin {
namespace {

constexpr std::array kWorkflowPhases = {"running",   "waiting", "stalled",
                                        "succeeded", "failed",  "cancelled"};
constexpr char kFailingFilter[] = "failing";

const char* NameOfPhase(WorkflowPhase phase) { return kWorkflowPhases[static_cast<size_t>(phase)]; }

bool HasEnded(const WorkflowInfo& info) { return info.phase >= WorkflowPhase::kSucceeded; }

bool IsWait(const StepInfo& step) { return step.sort == "sleep" || step.sort == "signal"; }

uint32_t OpenFailuresOf(const StepInfo& step) { return step.has_ended ? 0 : step.failures; }

bool HasFailingStep(const WorkflowInfo& info) {
  return !HasEnded(info) && std::ranges::any_of(info.steps, OpenFailuresOf);
}

// The error of a step is the ToString() of a Status, which begins with the name of its code. A first attempt that
// returns this code with a text of its own is no cancellation of the workflow.
bool WasCancelled(const StepInfo& step) {
  return step.has_ended &&
         step.error.starts_with(absl::StatusCodeToString(absl::StatusCode::kCancelled)) &&
         (IsWait(step) || step.failures != 0 || !step.last_failure.empty() ||
          step.error.ends_with("the workflow was cancelled"));
}

const char* StateOfStep(const WorkflowInfo& info, const StepInfo& step) {
  if (!step.has_ended) {
    if (HasEnded(info)) return "unfinished";
    if (info.phase == WorkflowPhase::kStalled && !step.error.empty()) return "stalled";
    if (step.failures != 0) return "failing";
    return IsWait(step) || info.phase != WorkflowPhase::kRunning ? "waiting" : "running";
  }
  if (step.error.empty()) return step.count_failed == 0 ? "done" : "failed";
  if (WasCancelled(step)) return "cancelled";
  return IsWait(step) ? "timed out" : "failed";
}

// The attempt that has ended a step is among its failures only if it was the last that the policy allows. Then no
// earlier error is kept.
uint32_t AttemptsOf(const StepInfo& step) {
  if (IsWait(step) || step.count != 0) return 0;
  const bool has_given_up = step.failures != 0 && !step.error.empty() && step.last_failure.empty();
  return step.failures + (step.has_ended && !WasCancelled(step) && !has_given_up ? 1 : 0);
}

double UnixMilliseconds(const std::optional<WallTime>& time) {
  return time.has_value() ? http::Milliseconds(time->time_since_epoch()) : 0;
}

// Protobuf writes a control character, < or > as six bytes, and other characters as at most three times their size.
size_t JsonBytesOfText(const std::string& text) {
  size_t bytes = 0;
  for (const char c : std::string_view(text).substr(0, kTextBytesMax)) {
    const auto byte = static_cast<unsigned char>(c);
    const bool is_escaped = byte < ' ' || byte == 0x7f || byte == '<' || byte == '>';
    bytes += is_escaped ? 6 : byte > 0x7f || byte == '"' || byte == '\\' ? 3 : 1;
  }
  return bytes;
}

constexpr size_t kJsonBytesBesideTexts = 450;  // of a step or a workflow

}  // namespace

StatusOr<std::string> ParseWorkflowFilter(std::string_view text) {
  std::vector<std::string> filters(kWorkflowPhases.begin(), kWorkflowPhases.end());
  filters.emplace_back(kFailingFilter);
  std::string filter = http::Normalized(text);
  if (filter.empty() || std::ranges::contains(filters, filter)) return filter;
  return absl::InvalidArgumentError("\"" + std::string(text) +
                                    "\" is no phase: " + http::Choices(filter, filters));
}

bool MatchesWorkflowFilter(const WorkflowInfo& info, std::string_view filter) {
  if (filter == kFailingFilter) return HasFailingStep(info);
  return filter.empty() || filter == NameOfPhase(info.phase);
}

v1::Workflow WorkflowRow(const GrainId& id, const WorkflowInfo& info, WallTime now) {
  v1::Workflow row;
  row.set_target(id.ToString());
  row.set_phase(NameOfPhase(info.phase));
  row.set_version(info.version);
  row.set_age_ms(http::Milliseconds(now - info.started));
  row.set_error(info.error);
  row.set_unread_signals(info.unread_signals);
  row.set_failing(HasFailingStep(info));
  row.set_started_at_ms(UnixMilliseconds(info.started));
  row.set_ended_at_ms(UnixMilliseconds(info.ended));
  row.set_awaits_cancellation(info.awaits_cancellation);
  row.set_queued(info.is_queued);
  return row;
}

v1::Workflow::Step WorkflowStepRow(const WorkflowInfo& info, size_t index, WallTime now) {
  const StepInfo& step = info.steps[index];
  v1::Workflow::Step row;
  row.set_name(step.name);
  row.set_sort(step.sort);
  row.set_ended(step.has_ended);
  row.set_failures(step.failures);
  if (!HasEnded(info))
    row.set_due_in_ms(http::Milliseconds(std::max(step.due.value_or(now), now) - now));
  row.set_error(step.error);
  row.set_state(StateOfStep(info, step));
  row.set_attempts(AttemptsOf(step));
  row.set_began_at_ms(UnixMilliseconds(step.began));
  row.set_ended_at_ms(UnixMilliseconds(step.ended));
  if (step.last_failure != step.error) row.set_last_failure(step.last_failure);
  row.set_count(step.count);
  row.set_count_ended(step.count_ended);
  row.set_count_failed(step.count_failed);
  return row;
}

std::string WhyNoCancellation(const WorkflowInfo& info) {
  if (HasEnded(info)) return "it has ended";
  if (info.awaits_cancellation) return "a cancellation is already stored";
  if (std::ranges::any_of(info.steps, WasCancelled)) return "it has been cancelled before";
  const auto is_open = [&](const StepInfo& step) {
    const bool is_first_attempt = info.phase == WorkflowPhase::kRunning && step.failures == 0;
    return !step.has_ended && step.count == 0 && !is_first_attempt;
  };
  const auto can_end = [&](const StepInfo& step) { return is_open(step) && step.cancellable; };
  if (std::ranges::any_of(info.steps, can_end)) return "";
  if (const auto step = std::ranges::find_if(info.steps, is_open); step != info.steps.end())
    return "its step \"" + step->name + "\" is not cancellable, and is repeated until it ends";
  return info.phase == WorkflowPhase::kStalled ? "it has stalled outside a step" : "";
}

std::string WhyNoRetry(const WorkflowInfo& info) {
  if (HasEnded(info)) return "it has ended";
  if (info.phase == WorkflowPhase::kRunning) return "it is running at this moment";
  if (info.phase == WorkflowPhase::kStalled || HasFailingStep(info)) return "";
  return "it is not stalled, and has no failing step";
}

size_t MostTellingStep(const WorkflowInfo& info) {
  const auto rank = [&](const StepInfo& step) {
    const bool is_open = !step.has_ended && step.count == 0 && !HasEnded(info);
    const bool stalls = is_open && info.phase == WorkflowPhase::kStalled && !step.error.empty() &&
                        info.error.contains('"' + step.name + '"');
    const bool is_cause = info.phase == WorkflowPhase::kFailed && step.error == info.error;
    return std::tuple(stalls || is_cause, is_open ? step.failures : 0, is_open,
                      WasCancelled(step) && HasEnded(info));
  };
  const auto latest_first = std::views::reverse(info.steps);
  return static_cast<size_t>(latest_first.end() -
                             std::ranges::max_element(latest_first, {}, rank)) -
         1;
}

size_t JsonBytesOf(const v1::Workflow::Step& step) {
  return kJsonBytesBesideTexts + JsonBytesOfText(step.name()) + JsonBytesOfText(step.error()) +
         JsonBytesOfText(step.last_failure());
}

size_t JsonBytesOf(const v1::Workflow& row) {
  size_t bytes = kJsonBytesBesideTexts + JsonBytesOfText(row.target()) +
                 JsonBytesOfText(row.error()) + JsonBytesOfText(row.why_no_cancel()) +
                 JsonBytesOfText(row.why_no_retry());
  for (const v1::Workflow::Step& step : row.steps()) bytes += JsonBytesOf(step);
  return bytes;
}

}  // namespace quern::admin
