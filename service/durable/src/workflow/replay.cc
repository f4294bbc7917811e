#include "workflow/replay.h"

#include <algorithm>
#include <exception>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/fiber_group.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/quarantine.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/support/backoff.h"
#include "schedule/recurrence.h"
#include "workflow/describe.h"
#include "workflow/progress.h"

namespace quern::workflow {
namespace {

constexpr char kUnstorablePayload[] = "quern.unstorable";
// Code that has swallowed the exception, and loops, gets it again after so many calls.
constexpr int kCallsPerUnwinding = 1000;

// All() begins no further step while so many wait for another attempt, because each of those has an entry.
constexpr size_t kFailingStepsMax = 256;

struct Unwinding {};

std::string NameOfParallel(const Replay::Parallel& all, uint32_t position) {
  return absl::StrCat(all.name, " ", position - all.first + 1, "/", all.count);
}

bool IsLarge(const Replay::Parallel* all) {
  return all != nullptr && all->count > kWorkflowStepsAtOnceMax;
}

}  // namespace

Status Unstorable(const Status& why) {
  Status marked =
      absl::InvalidArgumentError(absl::StrCat("a value cannot be stored or read: ", why.message()));
  marked.SetPayload(kUnstorablePayload, absl::Cord());
  return marked;
}

Replay::Replay(System& system, const GrainId& id, std::shared_ptr<const Program> program,
               const Record& record, Start start)
    : system_(system),
      grain_id_(id),
      grain_(system.Grain<OwnApi>(id.key, id.kind)),
      program_(std::move(program)),
      number_(internal::RandomOf(system).Next() | 1),
      version_(record.version),
      started_(record.started),
      id_(record.id),
      input_{record.input, record.input_sign},
      entries_(record.entries),
      fan_outs_(record.fan_outs),
      outcomes_(std::move(start.outcomes)),
      room_for_chunks_(start.room_for_chunks),
      may_fan_out_(start.may_fan_out),
      has_chunks_(record.chunk_bytes != 0),
      open_steps_(start.doubt) {}

// Both messages may be repeated.
template <typename M>
auto Replay::Send(const M& message) {
  for (support::Backoff backoff(std::chrono::milliseconds(50), std::chrono::seconds(2));;) {
    auto reply = grain_.Ask(message, {.uninterruptible = true});
    if (!IsTransient(internal::StatusOf(reply)) || is_over_ || !SleepFor(backoff.Next()).ok())
      return reply;
  }
}

void Replay::Run() {
  const HeaderScope not_of_the_caller{Headers()};  // a later run would lack them
  RunCode();
  if (end_.has_value() && !is_over_) {
    end_->doubt = open_steps_.doubt();
    end_->done = done_;
    if (Send(*end_).ok() && done_.has_value()) OnStored(done_->position, done_->entry);
  }
  is_over_ = true;
}

Status Replay::Rehearse() {
  is_rehearsal_ = true;
  RunCode();
  return end_.has_value() && end_->cause == End::kStalls ? end_->outcome.status() : Status();
}

void Replay::RunCode() {
  if (version_ > program_->version) {
    Stall(absl::StrCat("it has version ", version_, ", and this program knows only ",
                       program_->version));
  }
  Flow flow(*this);
  const auto result =
      continues() ? Guarded("Run()", [&] { return program_->run(input_, flow); }) : std::nullopt;
  if (result.has_value()) EndWith(End::kReturned, *result);
}

std::optional<Bytes> Replay::Guarded(const std::string& what,
                                     const std::function<Bytes()>& function) {
  std::optional<Bytes> result;
  const Status thrown = internal::StatusOfThrown(what, [&] {
    try {
      result = function();
    } catch (const Unwinding&) {
      result.reset();
    }
  });
  if (!thrown.ok()) Stall(std::string(thrown.message()));
  if (!result.has_value() || !result->status().GetPayload(kUnstorablePayload).has_value())
    return result;
  Stall(absl::StrCat(what, ": ", result->status().message()));
  return std::nullopt;
}

void Replay::CheckMayBegin(const std::string& name) {
  if (running_steps_ != 0) Stall("a step has used its Flow for \"" + name + "\"");
  if (std::uncaught_exceptions() != 0)
    Stall("a destructor has begun \"" + name + "\" after an exception");
}

void Replay::StallForChange(uint32_t position, const std::string& was, const std::string& is) {
  Stall(absl::StrCat("step ", position + 1, " was \"", was, "\", and now is ",
                     was == is ? "of another sort or type" : "\"" + is + "\"",
                     ": restore the code, and branch on Flow::version()"));
}

uint32_t Replay::Expect(Entry call) {
  CheckMayBegin(call.name);
  if (const auto all = fan_outs_.find(next_); all != fan_outs_.end())
    StallForChange(next_, all->second.name, call.name);
  const Entry& was = entries_.try_emplace(next_, call).first->second;
  if (was.name != call.name || was.sort != call.sort || was.type != call.type)
    StallForChange(next_, was.name, call.name);
  is_at_open_call_ = !was.has_ended;
  if (is_at_open_call_ && call.sort >= Sort::kSleep)
    open_steps_.ClearDoubt();  // no run passes a wait
  return next_++;
}

Replay::Parallel Replay::ExpectAll(std::string name, std::string type, size_t count,
                                   size_t bytes_min) {
  CheckMayBegin(name);
  if (count > kWorkflowFanOutMax || count > UINT32_MAX - next_) {
    Stall(absl::StrCat("All() \"", name, "\" has ", count, " steps, and may have ",
                       kWorkflowFanOutMax, ": divide it with Flow::Restart()"));
    Leave().IgnoreError();
    count = 0;
  }
  Parallel all{std::move(name), std::move(type), next_, static_cast<uint32_t>(count)};
  next_ += all.count;
  size_t open = count;
  failing_steps_ = 0;
  for (auto at = fan_outs_.lower_bound(all.first); at != fan_outs_.lower_bound(next_); ++at) {
    const FanOut& was = at->second;
    if (at->first != all.first || was.name != all.name || was.type != all.type ||
        was.count != count)
      StallForChange(at->first, absl::StrCat(was.name, " 1/", was.count),
                     NameOfParallel(all, at->first));
    open -= std::min<size_t>(open, was.count_ended);
  }
  for (auto at = entries_.lower_bound(all.first); at != entries_.lower_bound(next_); ++at) {
    const Entry& was = at->second;
    const std::string now = NameOfParallel(all, at->first);
    if (was.name != now || was.sort != Sort::kStep || was.type != all.type)
      StallForChange(at->first, was.name, now);
    was.has_ended ? open -= std::min<size_t>(open, 1) : ++failing_steps_;
  }
  is_at_open_call_ = open != 0;
  if (IsLarge(&all) && runs_steps() && !may_fan_out_ && open == count) {
    Stall(absl::StrCat("All() \"", all.name,
                       "\" has more steps than the last release can read: make the upgrade final "
                       "with QUERN_FINAL_LEVEL=6 (docs/operate/upgrade.md)"));
  }
  const size_t needed = open * ChunkBytesOf({.bytes = std::string(bytes_min, 0)});
  if (IsLarge(&all) && runs_steps() && needed > room_for_chunks_)
    Stall(absl::StrCat("All() \"", all.name, "\" cannot fit: ", NoRoomForChunks().message()));
  return all;
}

const FanOut* Replay::FanOutOf(const Parallel& all) const {
  const auto found = fan_outs_.find(all.first);
  return found == fan_outs_.end() ? nullptr : &found->second;
}

std::string Replay::KeyOf(uint32_t position) const { return absl::StrCat(id_, "-", position); }

Note Replay::NoteOf(uint32_t position, Bytes result) const {
  Note note{number_, id_, position, entries_.at(position), next_};
  Entry& step = note.entry;
  step.last_failure = SummaryOf(step.outcome);
  step.has_ended = true;
  step.changed = system_.clock().WallNow();
  step.outcome = Outcome::Of(std::move(result));
  step.due_if_behind.reset();
  return note;
}

bool Replay::IsDue(uint32_t position, const Parallel* all) const {
  if (!runs_steps()) return false;
  if (const auto step = entries_.find(position); step != entries_.end())
    return !step->second.has_ended && step->second.due <= system_.clock().WallNow();
  const FanOut* const folded = FanOutOf(*all);
  return failing_steps_ < kFailingStepsMax &&
         (folded == nullptr || (!folded->is_cancelled && !folded->HasEnded(position)));
}

std::vector<uint32_t> Replay::DueAgain(const Parallel& all) const {
  std::vector<uint32_t> due;
  for (auto at = entries_.lower_bound(all.first); at != entries_.lower_bound(next_); ++at) {
    if (at->second.failures != 0 && IsDue(at->first, &all)) due.push_back(at->first);
  }
  return due;
}

void Replay::Announce(std::optional<uint32_t> position, const Parallel& all,
                      const StepPolicy& policy) {
  const bool is_known = position.has_value()
                            ? entries_.contains(*position)
                            : FanOutOf(all) != nullptr ||
                                  entries_.lower_bound(all.first) != entries_.lower_bound(next_);
  if (is_known || all.count == 0) return;
  if (system_.Service<internal::StopOfSteps>().has_begun) return EndWith(End::kYields, Value());
  const uint32_t at = position.value_or(all.first);
  entries_[at] = {NameOfParallel(all, at), Sort::kStep, all.type};
  ++failing_steps_;
  StoreBegin(at, &all, policy);
}

void Replay::StoreBegin(uint32_t position, const Parallel* all, const StepPolicy& policy) {
  Note note{number_, id_, position, entries_.at(position), next_};
  note.entry.began = system_.clock().WallNow();
  note.entry.cancellable = policy.cancellable;
  if (IsLarge(all)) {
    note.all_name = all->name;
    note.all_count = all->count;
  }
  Store(std::move(note));
}

void Replay::Try(uint32_t position, const Parallel* all, const StepPolicy& policy,
                 const Work& work) {
  if (IsLarge(all) && room_for_chunks_ == 0) return EndWith(End::kStalls, NoRoomForChunks());
  // The commit of a transaction needs the grain, so that cannot wait for it.
  const bool is_plain = all != nullptr || entries_.at(position).sort == Sort::kStep;
  if (system_.Service<internal::StopOfSteps>().has_begun) return EndWith(End::kYields, Value());
  if (all == nullptr) {
    const Entry& step = entries_.at(position);
    const bool is_new = is_plain && step.began == WallTime() && step.failures == 0;
    if (is_new || done_.has_value()) StoreBegin(position, nullptr, policy);
    if (!runs_steps()) return;
  }
  if (!open_steps_.BeginAttempt()) return EndWith(End::kYields, Value());
  if (!is_plain) open_steps_.EndAttempt(std::nullopt);
  const bool was_failing = all != nullptr && entries_.contains(position);
  if (all != nullptr && !was_failing)
    entries_[position] = {NameOfParallel(*all, position), Sort::kStep, all->type};
  std::optional<Note> note = Attempted(position, policy, work);
  if (note.has_value() && IsLarge(all)) {
    note->all_name = all->name;
    note->all_count = all->count;
  }
  if (is_plain) open_steps_.EndAttempt(note);
  if (!note.has_value()) return;
  if (all != nullptr) failing_steps_ += (note->entry.has_ended ? 0 : 1) - (was_failing ? 1 : 0);
  if (all == nullptr && is_plain && note->entry.has_ended) {
    done_ = {position, note->entry};
    entries_[position] = std::move(note->entry);
  } else if (!is_over_ || note->run == 0) {
    Store(*std::move(note));
  }
}

std::optional<Note> Replay::Attempted(uint32_t position, const StepPolicy& policy,
                                      const Work& work) {
  Entry& step = entries_.at(position);
  const WallTime began = system_.clock().WallNow();
  if (step.began == WallTime()) step.began = began;
  step.doubt.Add(open_steps_.doubt());
  step.cancellable = policy.cancellable;
  const bool is_plain = step.sort == Sort::kStep;
  const bool may_have_run = step.doubt.since.has_value();
  const Attempt attempt{KeyOf(position), static_cast<int>(step.failures) + 1};
  const std::string title = "the step \"" + step.name + "\"";
  std::optional<Bytes> result;
  Status status;
  const auto run = [&] {
    if (!is_over_) result = Guarded(title, [&] { return work(attempt, status); });
    if (result.has_value()) status.Update(result->status());
    return status;
  };
  internal::StepReport report;
  ++running_steps_;
  internal::RunAsTrial(title, [&] {
    report = internal::RunAsStep(system_,
                                 {.key = attempt.key,
                                  .deduplicates = is_plain && !policy.repeats_calls,
                                  .tried_since = step.doubt.since,
                                  .may_have_committed = step.doubt.may_have_committed},
                                 run);
  });
  --running_steps_;
  if (is_plain && report.may_have_acted) step.doubt.Add({began, report.may_have_committed});
  const Verdict verdict = Judge(status, report, may_have_run, step.failures);
  if (!status.ok() && (internal::IsStopping(system_) || (is_over_ && committing_ != position)))
    Interrupt();
  const bool is_cut = is_over_ && committing_ != position;
  if (!result.has_value() || leaves_ != 0 || is_cut || verdict == Verdict::kStall) {
    open_steps_.AddDoubt(step.doubt);
    if (verdict != Verdict::kStall || !continues()) return std::nullopt;
    Stall(absl::StrCat(title, ": ", status.message()));
    step.outcome = Outcome::Of(status);
    end_->wait[position] = step;  // which a cancellation can end
    return std::nullopt;
  }
  if (!is_plain && !status.ok() && end_.has_value()) return std::nullopt;  // a stall
  Note note = NoteOf(
      position, verdict == Verdict::kRetry ? Bytes(ErrorOfRetried(status)) : *std::move(result));
  if (!is_plain && status.ok()) {
    step = std::move(note.entry);
    return std::nullopt;
  }
  if (verdict == Verdict::kRetry) NoteFailure(note.entry, policy, status);
  // A failed commit ends the activation, and with it this run.
  if (committing_ == position) note.run = 0;
  if (note.entry.has_ended)
    note.entry.doubt = {.since = may_have_run ? step.doubt.since : std::nullopt};
  return note;
}

void Replay::NoteFailure(Entry& step, const StepPolicy& policy, const Status& error) {
  const Duration pause = support::Backoff(policy.first_pause, policy.pause_max).At(step.failures++);
  step.has_ended =
      policy.attempts_max > 0 && std::cmp_greater_equal(step.failures, policy.attempts_max);
  step.last_failure.clear();
  step.due = schedule::WallTimeAfter(
      step.changed,
      std::max(support::Jittered(pause, internal::RandomOf(system_)), RetryAfterOf(error)));
}

void Replay::Store(Note note) {
  note.done = std::exchange(done_, std::nullopt);
  const StatusOr<Noted> noted = Send(note);
  if (absl::IsOutOfRange(noted.status())) {
    open_steps_.AddDoubt(
        {(note.done ? note.done->entry : note.entry).began, /*may_have_committed=*/true});
    return EndWith(End::kStalls, noted.status());
  }
  if (!noted.ok()) return Interrupt();
  if (note.done.has_value()) OnStored(note.done->position, note.done->entry);
  Entry& step = note.entry;
  if (noted->earlier.has_value()) {
    step.has_ended = true;
    step.outcome = *noted->earlier;
  }
  OnStored(note.position, step);
  if (step.has_ended && note.all_count != 0) return Fold(note);
  entries_[note.position] = std::move(step);
}

void Replay::OnStored(uint32_t position, const Entry& step) {
  open_steps_.Confirm(position);
  if (step.has_ended && step.sort == Sort::kStep)
    internal::ForgetStep(system_, KeyOf(position), step.doubt.since.has_value());
}

void Replay::Fold(const Note& note) {
  const Outcome& outcome = note.entry.outcome;
  entries_.erase(note.position);
  fan_outs_[note.begun - note.all_count].NoteEnded(note.position, outcome.code != 0);
  const size_t bytes = ChunkBytesOf(outcome);
  room_for_chunks_ -= std::min(room_for_chunks_, bytes);
  if (bytes != 0) outcomes_[note.position] = outcome;
}

Bytes Replay::ResultAt(uint32_t position) {
  const Entry& found = entries_.at(position);
  if (continues() && !found.has_ended) {
    end_ = End{number_};
    if (found.sort >= Sort::kSleep) end_->wait[position] = found;
  }
  if (!continues()) return Leave();
  if (is_at_open_call_) open_steps_.ClearDoubt();
  return found.outcome.result();
}

std::vector<Bytes> Replay::ResultsOf(const Parallel& all) {
  const FanOut* const folded = FanOutOf(all);
  size_t ended = folded == nullptr ? 0 : folded->count_ended;
  bool is_failing = false;
  for (auto at = entries_.lower_bound(all.first); at != entries_.lower_bound(next_); ++at) {
    ended += at->second.has_ended ? 1 : 0;
    is_failing |= !at->second.has_ended;
  }
  const bool is_cancelled = folded != nullptr && folded->is_cancelled && !is_failing;
  // A rehearsal has no chunks, so it ends here.
  const bool lacks_outcomes = is_rehearsal_ && has_chunks_ && folded != nullptr;
  if (continues() && ((ended < all.count && !is_cancelled) || lacks_outcomes)) end_ = End{number_};
  if (!continues()) return std::vector<Bytes>(all.count, Leave());
  if (is_at_open_call_) open_steps_.ClearDoubt();
  std::vector<Bytes> results;
  results.reserve(all.count);
  for (uint32_t position = all.first; position < next_; ++position) {
    if (const auto step = entries_.find(position); step != entries_.end()) {
      results.push_back(step->second.outcome.result());
    } else if (folded->HasEnded(position)) {
      const auto outcome = outcomes_.extract(position);
      results.push_back(outcome.empty() ? Value() : outcome.mapped().result());
    } else {
      results.emplace_back(absl::CancelledError("the workflow was cancelled"));
    }
  }
  return results;
}

void Replay::EndWith(End::Cause cause, Bytes outcome) {
  const auto left = entries_.lower_bound(next_);
  const auto left_all = fan_outs_.lower_bound(next_);
  if ((cause == End::kReturned || cause == End::kRestarts) &&
      (left != entries_.end() || left_all != fan_outs_.end())) {
    Stall("the code has ended before the recorded step \"" +
          (left != entries_.end() ? left->second.name : left_all->second.name) +
          "\": restore it, and branch on Flow::version()");
  }
  if (!end_.has_value()) end_ = End{number_, cause, Outcome::Of(std::move(outcome))};
}

Status Replay::Leave() {
  if (leaves_++ % kCallsPerUnwinding == 0 && std::uncaught_exceptions() == 0) throw Unwinding();
  return absl::CancelledError("this run of the workflow has ended");
}

}  // namespace quern::workflow
