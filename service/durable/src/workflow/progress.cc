#include "workflow/progress.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/schedule/limits.h"
#include "schedule/recurrence.h"
#include "workflow/describe.h"

namespace quern::workflow {
namespace {

constexpr Duration kStalledRunsEvery = std::chrono::minutes(1);
// No pause that the engine chooses for a workflow is this long.
constexpr Duration kOwnPauseMax = kQueuedWaitMax + kClockStepMin;
constexpr size_t kBytesPerOutcome = 12;  // in a chunk, beside its texts
constexpr size_t kChunkBytes = 2048;
constexpr size_t kBytesPerItem = 48;  // beside its texts

size_t BytesOf(const Entry& entry) {
  return kBytesPerItem + entry.name.size() + entry.type.size() + entry.outcome.bytes.size() +
         entry.last_failure.size();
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
  for (const auto& [position, all] : record.fan_outs) bytes += 2 * kBytesPerItem + all.name.size();
  return bytes;
}

Status Full() {
  return absl::OutOfRangeError(
      absl::StrCat("a workflow holds at most ", kWorkflowBytesMax,
                   " bytes: keep large values elsewhere, and call Flow::Restart() in a long loop"));
}

bool Cancels(Cancellation cancellation, const Entry& wait) {
  return (cancellation == Cancellation::kRequested && wait.cancellable) ||
         (cancellation == Cancellation::kDeferred && wait.sort >= Sort::kSleep);
}

// Returns true if all calls before this position have their results.
bool HaveEnded(const Record& record, uint32_t begun) {
  size_t ended = 0;
  for (const auto& [position, all] : record.fan_outs) ended += all.count_ended;
  for (const auto& [position, entry] : record.entries) {
    if (!entry.has_ended) return false;
    ++ended;
  }
  return ended >= begun;
}

}  // namespace

WallTime DueOf(const Entry& entry) {
  return std::min(entry.due, entry.due_if_behind.value_or(entry.due));
}

bool AwaitsCancellation(const Record& record) {
  return IsUnderWay(record) && (record.cancellation == Cancellation::kRequested ||
                                record.cancellation == Cancellation::kDeferred);
}

bool IsUnderWay(const Record& record) {
  return record.stage == Stage::kWaiting || record.stage == Stage::kRunning;
}

std::optional<WallTime> NextAction(const Record& record) {
  if (!IsUnderWay(record)) return std::nullopt;
  if (record.due.has_value()) return record.due;
  WallTime first = WallTime::max();
  for (const auto& [position, entry] : record.entries) {
    if (!entry.has_ended) first = std::min(first, DueOf(entry));
  }
  return first == WallTime::max() ? std::nullopt : std::optional(first);
}

size_t ChunkBytesOf(const Outcome& outcome) {
  return outcome.code == 0 && outcome.bytes.empty() ? 0 : kBytesPerOutcome + outcome.bytes.size();
}

size_t RoomForChunks(const Record& record, bool keeps_rows) {
  const size_t taken = record.chunk_bytes + (keeps_rows ? 0 : BytesOf(record));
  const size_t limit = keeps_rows ? kWorkflowFanOutBytesMax : kWorkflowBytesMax;
  return limit - std::min(limit, taken);
}

Status NoRoomForChunks() {
  return absl::OutOfRangeError(
      absl::StrCat("the results of All() may take ", kWorkflowFanOutBytesMax,
                   " bytes on SQLite and PostgreSQL, and ", kWorkflowBytesMax,
                   " on other stores: return only a Status, and keep the values elsewhere"));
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
  record_.fan_outs.clear();
  ForgetChunks();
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

Status Progress::Cancel() {
  if (record_.stage == Stage::kUnstarted) return NotStarted();
  if (record_.cancellation == Cancellation::kDelivered) return {};
  if (record_.stage == Stage::kEnded) {
    return absl::FailedPreconditionError("the workflow has ended, and no wait of it was cancelled");
  }
  record_.cancellation = Cancellation::kRequested;
  const auto is_cancelled = [](const auto& at) {
    return !at.second.has_ended && at.second.cancellable;
  };
  if (record_.stage == Stage::kWaiting && !record_.needs_retry &&
      std::ranges::any_of(record_.entries, is_cancelled))
    record_.due.reset();
  return {};
}

Status Progress::Retry() {
  if (record_.stage == Stage::kUnstarted) return NotStarted();
  if (record_.stage == Stage::kEnded)
    return absl::FailedPreconditionError("the workflow has ended; start one with another key");
  if (record_.stage == Stage::kRunning)
    return absl::FailedPreconditionError("the workflow is running at this moment");
  bool has_failed = !record_.stall.empty() || record_.recoveries != 0;
  for (auto& [position, entry] : record_.entries) {
    if (entry.has_ended || entry.failures == 0) continue;
    has_failed = true;
    entry.due = WallTime();
  }
  if (!has_failed)
    return absl::FailedPreconditionError("the workflow is not stalled, and has no failing step");
  record_.recoveries = 0;
  record_.needs_retry = false;
  Wait(WallTime());
  return {};
}

Status Progress::Take(const std::optional<Done>& done) {
  if (!done.has_value()) return {};
  return Take(Note{.position = done->position, .entry = done->entry, .begun = done->position + 1})
      .status();
}

StatusOr<Noted> Progress::Take(const Note& note) {
  if (Status taken = Take(note.done); !taken.ok()) return taken;
  const auto known = record_.entries.find(note.position);
  if (known != record_.entries.end() && known->second.has_ended)
    return Noted{known->second.outcome};
  FanOut* const all = note.all_count == 0 ? nullptr : &FanOutOf(note);
  if (all != nullptr && all->HasEnded(note.position)) return Noted();
  if (all != nullptr && note.entry.has_ended) {
    Fold(*all, note);
  } else if (BytesOf(record_) + BytesOf(note.entry) > kWorkflowBytesMax) {
    return absl::OutOfRangeError(
        absl::StrCat("the step \"", note.entry.name, "\": ", Full().message()));
  } else {
    record_.entries[note.position] = note.entry;
  }
  if (HaveEnded(record_, note.begun)) {
    if (record_.cancellation == Cancellation::kRequested)
      record_.cancellation = Cancellation::kDeferred;
    record_.doubt.since = now_;
  }
  record_.recoveries = 0;
  record_.stall.clear();
  return Noted();
}

// The map is never empty beside a FanOut. So a version that knows neither refuses the record, and drops nothing.
FanOut& Progress::FanOutOf(const Note& note) {
  if (chunks_.empty()) chunks_.Set(0, {});
  const auto [all, is_new] = record_.fan_outs.try_emplace(note.begun - note.all_count);
  if (is_new) {
    all->second = {.name = note.all_name,
                   .type = note.entry.type,
                   .count = note.all_count,
                   .began = note.entry.began};
  }
  return all->second;
}

void Progress::Fold(FanOut& all, const Note& note) {
  const Outcome& outcome = note.entry.outcome;
  record_.entries.erase(note.position);
  all.NoteEnded(note.position, /*has_failed=*/outcome.code != 0);
  all.changed = now_;
  const size_t bytes = ChunkBytesOf(outcome);
  if (bytes == 0) return;
  const auto number = static_cast<uint32_t>(record_.chunk_bytes / kChunkBytes);
  Chunk chunk = chunks_.contains(number) ? *chunks_.Find(number) : Chunk();
  chunk.positions.push_back(note.position);
  chunk.outcomes.push_back(outcome);
  chunks_.Set(number, std::move(chunk));
  record_.chunk_bytes += bytes;
}

void Progress::ForgetChunks() {
  chunks_.Clear();
  record_.chunk_bytes = 0;
}

// After a failure the doubt stays the worst.
Status Progress::Take(const End& end) {
  Status taken = Take(end.done);
  taken.ok() ? EndRun(end) : Stall(std::string(taken.message()), /*needs_retry=*/true);
  return taken;
}

void Progress::EndRun(const End& end) {
  record_.recoveries = 0;
  record_.doubt = end.doubt;
  if (end.cause == End::kYields) return Interrupt();
  record_.stall.clear();
  if (end.cause == End::kQueues) return QueueFor(Duration::zero());
  if (end.cause == End::kStalls) {
    for (const auto& [position, entry] : end.wait) record_.entries[position] = entry;
    return Stall(end.outcome.bytes, absl::IsOutOfRange(end.outcome.status()));
  }
  const size_t bytes = end.wait.empty() ? end.outcome.bytes.size() : BytesOf(record_);
  if (bytes > kWorkflowBytesMax) return Stall(std::string(Full().message()), /*needs_retry=*/true);
  if (end.cause == End::kRestarts) return Begin(end.outcome.value());
  if (end.cause == End::kReturned) return Finish(end.outcome);
  record_.entries.insert(end.wait.begin(), end.wait.end());
  Wait(std::nullopt);
}

void Progress::QueueFor(Duration wait) {
  record_.is_queued = true;
  Wait(schedule::WallTimeAfter(now_, std::min(wait, kQueuedWaitMax)));
}

// The steps and the unread signals stay for the operator, without their values.
void Progress::Finish(Outcome result) {
  record_.stage = Stage::kEnded;
  record_.ended = now_;
  record_.due = schedule::WallTimeAfter(now_, program_.keep_result);
  record_.result = std::move(result);
  record_.input.clear();
  record_.input_sign.reset();
  ForgetChunks();
  for (Signal& signal : record_.signals) signal = {.type = signal.type, .arrived = signal.arrived};
  for (auto& [position, entry] : record_.entries) {
    if (entry.outcome.code == 0) entry.outcome = {};
  }
  if (BytesOf(record_) + record_.result.bytes.size() > kWorkflowBytesMax) record_.entries.clear();
}

// The random pause separates a workflow that kills its process from those that have only run beside it.
void Progress::Recover() {
  if (++record_.recoveries >= kWorkflowRecoveriesMax) {
    const auto has_ended = [](const auto& at) { return at.second.has_ended; };
    return Stall(absl::StrCat("its process has died ", record_.recoveries, " times at step ",
                              std::ranges::count_if(record_.entries, has_ended) + 1,
                              ": correct the step, and retry the workflow"),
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

// The stored due time stays, because this clock may be the wrong one. A wait then still takes its whole length.
bool Progress::NoteClock() {
  if (!IsUnderWay(record_)) return false;
  const WallTime horizon = schedule::WallTimeAfter(now_, kClockStepMin);
  bool has_changed = false;
  const auto set = [&](auto& time, auto to) { has_changed |= std::exchange(time, to) != to; };
  if (record_.due > schedule::WallTimeAfter(now_, kOwnPauseMax)) set(record_.due, now_);
  for (Signal& signal : record_.signals) {
    if (signal.arrived > horizon) set(signal.arrived, now_);
  }
  for (auto& [position, entry] : record_.entries) {
    if (entry.has_ended || entry.due == WallTime::max()) continue;
    if (entry.changed <= horizon || entry.due < entry.changed) {
      set(entry.due_if_behind, std::optional<WallTime>());
    } else if (const Duration length = entry.due - entry.changed;
               entry.due_if_behind.value_or(WallTime::max()) >
               schedule::WallTimeAfter(horizon, length)) {
      set(entry.due_if_behind, schedule::WallTimeAfter(now_, length));
    } else if (*entry.due_if_behind <= now_) {
      set(entry.due, now_);
    }
  }
  return has_changed;
}

std::optional<Doubt> Progress::BeginRun() {
  if (record_.stage != Stage::kWaiting || record_.needs_retry || record_.due > now_) return {};
  bool waits = false;
  bool cancels = false;
  bool continues = record_.due.has_value();
  for (auto& [position, entry] : record_.entries) {
    if (entry.has_ended) continue;
    waits = true;
    cancels |= Cancels(record_.cancellation, entry);
    continues |= Resolve(position, entry);
  }
  if (waits && !continues) return {};
  if (cancels) record_.cancellation = Cancellation::kDelivered;
  record_.stage = Stage::kRunning;
  record_.is_queued = false;
  record_.due = schedule::WallTimeAfter(now_, kOutboxWakeEvery);
  const Doubt before = record_.doubt;
  record_.doubt.Add({.since = now_, .may_have_committed = true});
  return before;
}

bool Progress::Resolve(uint32_t position, Entry& entry) {
  const auto signal = std::ranges::find_if(record_.signals, [&](const Signal& one) {
    return entry.sort == Sort::kSignal && one.type == entry.type && one.arrived <= entry.due;
  });
  if (Cancels(record_.cancellation, entry)) {
    entry.last_failure = SummaryOf(entry.outcome);
    entry.outcome = Outcome::Of(absl::CancelledError("the workflow was cancelled"));
    for (auto& [first, all] : record_.fan_outs)
      all.is_cancelled |= first <= position && position < first + all.count;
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
  entry.changed = now_;
  return true;
}

}  // namespace quern::workflow
