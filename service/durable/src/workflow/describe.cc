#include "workflow/describe.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/workflow/flow.h"
#include "workflow/progress.h"

namespace quern::workflow {
namespace {

std::string ErrorText(const Outcome& outcome) {
  if (outcome.code == 0) return "";
  return Status(static_cast<absl::StatusCode>(outcome.code), outcome.bytes).ToString();
}

// Earlier versions have stored no times.
std::optional<WallTime> IfKnown(WallTime time) {
  return time == WallTime() ? std::nullopt : std::optional(time);
}

WorkflowPhase PhaseOf(const Record& record) {
  if (!record.stall.empty()) return WorkflowPhase::kStalled;
  if (record.stage == Stage::kRunning) return WorkflowPhase::kRunning;
  if (record.stage == Stage::kWaiting) return WorkflowPhase::kWaiting;
  if (record.cancellation == Cancellation::kDelivered) return WorkflowPhase::kCancelled;
  return record.result.code == 0 ? WorkflowPhase::kSucceeded : WorkflowPhase::kFailed;
}

StepInfo InfoOf(const Entry& entry) {
  constexpr const char* kSorts[] = {"step", "transaction", "sleep", "signal"};
  const bool is_first_attempt = entry.sort < Sort::kSleep && entry.failures == 0;
  const bool has_due = !entry.has_ended && entry.due != WallTime::max() && !is_first_attempt;
  return {.name = entry.name,
          .sort = kSorts[static_cast<size_t>(entry.sort) % std::size(kSorts)],
          .has_ended = entry.has_ended,
          .failures = entry.failures,
          .due = has_due ? std::optional(DueOf(entry)) : std::nullopt,
          .error = ErrorText(entry.outcome),
          .began = IfKnown(entry.began),
          .ended = entry.has_ended ? IfKnown(entry.changed) : std::nullopt,
          .last_failure = entry.last_failure,
          .cancellable = entry.cancellable};
}

StepInfo InfoOf(const Record& record, uint32_t first, const FanOut& all) {
  StepInfo info{.name = all.name,
                .sort = "steps",
                .began = all.began,
                .count = all.count,
                .count_ended = all.count_ended,
                .count_failed = all.count_failed};
  const auto end = record.entries.lower_bound(first + all.count);
  for (auto at = record.entries.lower_bound(first); at != end; ++at) {
    if (!at->second.has_ended) continue;
    ++info.count_ended;
    info.count_failed += at->second.outcome.code == 0 ? 0 : 1;
  }
  info.has_ended = info.count_ended == all.count || all.is_cancelled;
  if (info.has_ended) info.ended = all.changed;
  return info;
}

}  // namespace

Status NotStarted() {
  return absl::NotFoundError("no workflow with this key has been started, or it has expired");
}

StatusOr<WorkflowInfo> Describe(const Record& record) {
  if (record.stage == Stage::kUnstarted) return NotStarted();
  WorkflowInfo info{.phase = PhaseOf(record),
                    .version = record.version,
                    .started = record.started,
                    .error = record.stall + ErrorText(record.result),
                    .unread_signals = static_cast<uint32_t>(record.signals.size()),
                    .ended = record.ended,
                    .awaits_cancellation = AwaitsCancellation(record),
                    .is_queued = record.is_queued};
  auto all = record.fan_outs.begin();
  const auto add_fan_outs = [&](uint32_t up_to) {
    for (; all != record.fan_outs.end() && all->first <= up_to; ++all)
      info.steps.push_back(InfoOf(record, all->first, all->second));
  };
  for (const auto& [position, entry] : record.entries) {
    add_fan_outs(position);
    info.steps.push_back(InfoOf(entry));
  }
  add_fan_outs(UINT32_MAX);
  return info;
}

std::string SummaryOf(const Outcome& outcome) {
  constexpr size_t kSummaryBytesMax = 200;
  const std::string text = ErrorText(outcome);
  return std::string(internal::Utf8Prefix(text, kSummaryBytesMax));
}

bool KeepsFailing(const Record& record) {
  return IsUnderWay(record) && std::ranges::any_of(record.entries, [](const auto& at) {
           return !at.second.has_ended && at.second.failures >= kWorkflowFailuresReported;
         });
}

StatusOr<WorkflowInfo> DescribeStored(StateSnapshot snapshot, std::optional<Value>* result) {
  const StatusOr<internal::RecordContent> content = internal::DecodeRecord(std::move(snapshot));
  if (!content.ok()) return content.status();
  if (!content->parts.contains(internal::kWorkflowPart)) return NotStarted();
  const auto record = FromBytes<StatusOr<Record>>(Value{content->value.bytes});
  if (!record.ok()) return record.status();
  if (result != nullptr && record->stage == Stage::kEnded && record->result.code == 0)
    *result = record->result.value();
  return Describe(*record);
}

}  // namespace quern::workflow
