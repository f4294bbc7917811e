#include "workflow/progress.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/channel/schedule/limits.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/utf8.h"
#include "schedule/recurrence.h"

namespace quern::workflow {
namespace {

constexpr Duration kStalledRunsEvery = std::chrono::minutes(1);
constexpr size_t kErrorBytesMax = 1024;
constexpr size_t kBytesPerItem = 48;  // beside its texts

size_t BytesOf(const Entry& entry) {
  return kBytesPerItem + entry.name.size() + entry.type.size() + entry.outcome.bytes.size();
}

size_t BytesOf(const std::vector<Signal>& signals) {
  size_t bytes = 0;
  for (const Signal& signal : signals)
    bytes += kBytesPerItem + signal.type.size() + signal.bytes.size();
  return bytes;
}

size_t BytesOf(const Record& record) {
  size_t bytes = record.input.size() + BytesOf(record.signals);
  for (const auto& [position, entry] : record.entries) bytes += BytesOf(entry);
  return bytes;
}

Status Full() {
  return absl::OutOfRangeError(
      absl::StrCat("a workflow holds at most ", kWorkflowBytesMax,
                   " bytes: keep large values elsewhere, and call Flow::Restart() in a long loop"));
}

std::string ErrorText(const Outcome& outcome) {
  return outcome.code == 0 ? "" : outcome.status().ToString();
}

bool Cancels(Cancellation cancellation, const Entry& wait) {
  return (cancellation == Cancellation::kRequested && wait.cancellable) ||
         (cancellation == Cancellation::kDeferred && wait.sort >= Sort::kSleep);
}

WorkflowPhase PhaseOf(const Record& record) {
  if (!record.stall.empty()) return WorkflowPhase::kStalled;
  if (record.stage == Stage::kRunning) return WorkflowPhase::kRunning;
  if (record.stage == Stage::kWaiting) return WorkflowPhase::kWaiting;
  if (record.result.code == 0) return WorkflowPhase::kSucceeded;
  return record.cancellation == Cancellation::kDelivered ? WorkflowPhase::kCancelled
                                                         : WorkflowPhase::kFailed;
}

}  // namespace

Outcome Outcome::Of(Bytes result) {
  if (result.ok()) return {0, std::move(result->bytes), result->sign};
  const std::string text(result.status().message());
  return {result.status().raw_code(), std::string(internal::Utf8Prefix(text, kErrorBytesMax))};
}

Status Outcome::status() const { return {static_cast<absl::StatusCode>(code), bytes}; }

bool IsUnderWay(const Record& record) {
  return record.stage == Stage::kWaiting || record.stage == Stage::kRunning;
}

std::optional<WallTime> NextAction(const Record& record) {
  if (!IsUnderWay(record)) return std::nullopt;
  if (record.due.has_value()) return record.due;
  WallTime first = WallTime::max();
  for (const auto& [position, entry] : record.entries) {
    if (!entry.has_ended) first = std::min(first, entry.due);
  }
  return first == WallTime::max() ? std::nullopt : std::optional(first);
}

Status NotStarted() {
  return absl::NotFoundError("no workflow with this key has been started, or it has expired");
}

StatusOr<WorkflowInfo> Describe(const Record& record) {
  constexpr const char* kSorts[] = {"step", "transaction", "sleep", "signal"};
  if (record.stage == Stage::kUnstarted) return NotStarted();
  WorkflowInfo info{PhaseOf(record), record.version, record.started,
                    record.stall + ErrorText(record.result)};
  info.unread_signals = static_cast<uint32_t>(record.signals.size());
  for (const auto& [position, entry] : record.entries) {
    const bool has_due = !entry.has_ended && entry.due != WallTime::max();
    info.steps.push_back({entry.name, kSorts[static_cast<size_t>(entry.sort) % std::size(kSorts)],
                          entry.has_ended, entry.failures,
                          has_due ? std::optional(entry.due) : std::nullopt,
                          ErrorText(entry.outcome)});
  }
  return info;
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

// ---- Progress

StatusOr<bool> Progress::Start(Value input, uint64_t digest) {
  if (record_.stage != Stage::kUnstarted) {
    if (digest == record_.digest) return false;
    return absl::AlreadyExistsError("a workflow with this key was started with another input");
  }
  if (BytesOf(record_) + input.bytes.size() > kWorkflowBytesMax) return Full();
  record_.digest = digest;
  record_.started = now_;
  Begin(std::move(input));
  return true;
}

void Progress::Begin(Value input) {
  record_.id = absl::StrCat(absl::Hex(random_.Next(), absl::kZeroPad16));
  absl::StrAppend(&record_.id, absl::Hex(random_.Next(), absl::kZeroPad16));
  record_.version = program_.version;
  record_.input = std::move(input.bytes);
  record_.input_sign = input.sign;
  record_.entries.clear();
  if (record_.cancellation == Cancellation::kDelivered) record_.cancellation = Cancellation::kNone;
  Wait(std::nullopt);
}

Status Progress::AddSignal(std::string_view type, Value signal) {
  if (record_.stage == Stage::kEnded)
    return absl::FailedPreconditionError("the workflow has ended");
  if (signal.bytes.size() > kWorkflowBytesMax / 2) return Full();
  if (BytesOf(record_.signals) + signal.bytes.size() > kWorkflowBytesMax / 2)
    return absl::ResourceExhaustedError(
        absl::StrCat("the workflow has ", record_.signals.size(), " unread signals"));
  record_.signals.push_back({std::string(type), std::move(signal.bytes), now_, signal.sign});
  if (record_.stage == Stage::kUnstarted)
    record_.due = schedule::WallTimeAfter(now_, program_.keep_result);
  return absl::OkStatus();
}

void Progress::Retry() {
  if (record_.stage != Stage::kWaiting) return;
  record_.recoveries = 0;
  record_.needs_retry = false;
  for (auto& [position, entry] : record_.entries) {
    if (!entry.has_ended && entry.failures != 0) entry.due = WallTime();
  }
  Wait(WallTime());
}

StatusOr<Noted> Progress::Take(const Note& note) {
  const auto known = record_.entries.find(note.position);
  if (known != record_.entries.end() && known->second.has_ended)
    return Noted{known->second.outcome};
  if (BytesOf(record_) + BytesOf(note.entry) > kWorkflowBytesMax)
    return absl::OutOfRangeError(
        absl::StrCat("the step \"", note.entry.name, "\": ", Full().message()));
  record_.entries[note.position] = note.entry;
  const auto has_ended = [](const auto& at) { return at.second.has_ended; };
  if (record_.cancellation == Cancellation::kRequested && record_.entries.size() >= note.begun &&
      std::ranges::all_of(record_.entries, has_ended))
    record_.cancellation = Cancellation::kDeferred;
  record_.recoveries = 0;
  record_.stall.clear();
  return Noted();
}

void Progress::Take(const End& end) {
  record_.recoveries = 0;
  record_.stall.clear();
  if (end.cause == End::kStalls)
    return Stall(end.outcome.bytes, absl::IsOutOfRange(end.outcome.status()));
  const size_t bytes = end.wait.empty() ? end.outcome.bytes.size() : BytesOf(record_);
  if (bytes > kWorkflowBytesMax) return Stall(std::string(Full().message()), /*needs_retry=*/true);
  if (end.cause == End::kRestarts) return Begin(end.outcome.value());
  if (end.cause == End::kReturned) return Finish(end.outcome);
  record_.entries.insert(end.wait.begin(), end.wait.end());
  Wait(std::nullopt);
}

// The steps of a failure stay for the operator, without their values.
void Progress::Finish(Outcome result) {
  record_.stage = Stage::kEnded;
  record_.due = schedule::WallTimeAfter(now_, program_.keep_result);
  record_.result = std::move(result);
  record_.input.clear();
  record_.input_sign.reset();
  record_.signals.clear();
  if (record_.result.code == 0) record_.entries.clear();
  for (auto& [position, entry] : record_.entries) {
    if (entry.outcome.code == 0) entry.outcome = {};
  }
}

// The random pause separates a workflow that kills its process from those that have only run beside it.
void Progress::Recover() {
  if (++record_.recoveries >= kWorkflowRecoveriesMax) {
    return Stall(
        absl::StrCat("its process has died ", record_.recoveries, " times at step ",
                     record_.entries.size() + 1, ": correct the step, and retry the workflow"),
        /*needs_retry=*/true);
  }
  const uint64_t milliseconds =
      record_.recoveries == 1 ? 0 : random_.Below(uint64_t{250} << record_.recoveries);
  Wait(schedule::WallTimeAfter(now_, std::chrono::milliseconds(milliseconds)));
}

void Progress::Wait(std::optional<WallTime> due) {
  record_.stage = Stage::kWaiting;
  record_.due = due;
}

void Progress::Stall(std::string why, bool needs_retry) {
  record_.stall = std::move(why);
  record_.needs_retry = needs_retry;
  Wait(schedule::WallTimeAfter(now_, kStalledRunsEvery));
}

bool Progress::BeginRun() {
  if (record_.stage != Stage::kWaiting || record_.needs_retry || record_.due > now_) return false;
  bool waits = false;
  bool cancels = false;
  bool continues = record_.due.has_value();
  for (auto& [position, entry] : record_.entries) {
    if (entry.has_ended) continue;
    waits = true;
    cancels |= Cancels(record_.cancellation, entry);
    continues |= Resolve(entry);
  }
  if (waits && !continues) return false;
  if (cancels) record_.cancellation = Cancellation::kDelivered;
  record_.stage = Stage::kRunning;
  record_.due = schedule::WallTimeAfter(now_, kOutboxWakeEvery);
  return true;
}

bool Progress::Resolve(Entry& entry) {
  const auto signal = std::ranges::find_if(record_.signals, [&](const Signal& one) {
    return entry.sort == Sort::kSignal && one.type == entry.type && one.arrived <= entry.due;
  });
  if (Cancels(record_.cancellation, entry)) {
    entry.outcome = Outcome::Of(absl::CancelledError("the workflow was cancelled"));
  } else if (signal != record_.signals.end()) {
    entry.outcome = {0, std::move(signal->bytes), signal->sign};
    record_.signals.erase(signal);
  } else if (entry.due > now_ || entry.sort < Sort::kSleep) {
    return entry.due <= now_;
  } else if (entry.sort == Sort::kSignal) {
    entry.outcome =
        Outcome::Of(absl::DeadlineExceededError("no " + entry.type + " has arrived in time"));
  }
  entry.has_ended = true;
  return true;
}

}  // namespace quern::workflow
