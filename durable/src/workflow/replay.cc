#include "workflow/replay.h"

#include <algorithm>
#include <exception>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/fiber_group.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/quarantine.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/support/backoff.h"
#include "schedule/recurrence.h"

namespace quern::workflow {
namespace {

constexpr char kUnstorablePayload[] = "quern.unstorable";
// Code that has swallowed the exception, and loops, gets it again after so many calls.
constexpr int kCallsPerUnwinding = 1000;

struct Unwinding {};

// Returns true if a program could not read a state or a request. A rollback or a repair can change that.
bool IsUnreadable(const Status& status) {
  return absl::IsDataLoss(status) ||
         internal::HasCause(status, internal::ErrorCause::kReceiverTooOld);
}

}  // namespace

bool IsTransient(const Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsResourceExhausted(status) || ReasonOf(status) == Reason::kCancelled ||
         (absl::IsAborted(status) && ReasonOf(status) != Reason::kNone);
}

Status Unstorable(const Status& why) {
  Status marked =
      absl::InvalidArgumentError(absl::StrCat("a value cannot be stored or read: ", why.message()));
  marked.SetPayload(kUnstorablePayload, absl::Cord());
  return marked;
}

Replay::Replay(System& system, const GrainId& id, std::shared_ptr<const Program> program,
               const Record& record)
    : system_(system),
      grain_(system.Grain<OwnApi>(id.key, id.kind)),
      key_(id.key),
      program_(std::move(program)),
      number_(internal::RandomOf(system).Next() | 1),
      version_(record.version),
      id_(record.id),
      input_{record.input, record.input_sign},
      entries_(record.entries) {}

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
  if (end_.has_value() && !is_over_) Send(*end_).IgnoreError();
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

uint32_t Replay::Expect(Entry call) {
  if (open_steps_ != 0) Stall("a step has used its Flow for \"" + call.name + "\"");
  if (std::uncaught_exceptions() != 0)
    Stall("a destructor has begun \"" + call.name + "\" after an exception");
  const auto [recorded, is_new] = entries_.try_emplace(next_, call);
  const Entry& was = recorded->second;
  if (was.name != call.name || was.sort != call.sort || was.type != call.type) {
    Stall(absl::StrCat("step ", next_ + 1, " was \"", was.name, "\", and now is ",
                       was.name == call.name ? "of another sort or type" : "\"" + call.name + "\"",
                       ": restore the code, and branch on Flow::version()"));
  }
  return next_++;
}

Note Replay::NoteOf(uint32_t position, Bytes result) const {
  Note note{number_, id_, position, entry(position), next_};
  note.entry.has_ended = true;
  note.entry.outcome = Outcome::Of(std::move(result));
  return note;
}

void Replay::Try(uint32_t position, const StepPolicy& policy,
                 const std::function<Bytes(const Attempt&)>& work) {
  const Entry& step = entry(position);
  if (!runs_steps() || step.has_ended || step.due > system_.clock().WallNow()) return;
  const Attempt attempt{absl::StrCat(id_, "-", position), static_cast<int>(step.failures) + 1};
  ++open_steps_;
  const std::string title = "the step \"" + step.name + "\"";
  std::optional<Bytes> result;
  internal::RunAsTrial(title, [&] {
    if (!is_over_) result = Guarded(title, [&] { return work(attempt); });
  });
  --open_steps_;
  if (!result.has_value() || leaves_ != 0) return;
  const Status status = result->status();
  if (IsUnreadable(status))
    return Stall(absl::StrCat("the step \"", step.name, "\": ", status.message()));
  if (step.sort == Sort::kTransaction && !status.ok() && end_.has_value()) return;  // a stall
  Note note = NoteOf(position, *std::move(result));
  if (step.sort == Sort::kTransaction && status.ok()) {
    entries_[position] = std::move(note.entry);
    return;
  }
  if (IsTransient(status)) {
    const Duration pause =
        support::Backoff(policy.first_pause, policy.pause_max).At(note.entry.failures++);
    note.entry.cancellable = policy.cancellable;
    note.entry.has_ended = policy.attempts_max > 0 && attempt.number >= policy.attempts_max;
    note.entry.due = schedule::WallTimeAfter(
        system_.clock().WallNow(),
        std::max(support::Jittered(pause, internal::RandomOf(system_)), RetryAfterOf(status)));
  }
  if (internal::IsStopping(system_) && !status.ok()) {
    Interrupt();
  } else if (committing_ == position) {
    note.run = 0;  // a failed commit ends the activation, and with it this run
  }
  if (!is_over_ || note.run == 0) Store(std::move(note));
}

void Replay::Store(Note note) {
  const StatusOr<Noted> noted = Send(note);
  if (absl::IsOutOfRange(noted.status())) return EndWith(End::kStalls, noted.status());
  if (!noted.ok()) return Interrupt();
  if (noted->earlier.has_value()) {
    note.entry.has_ended = true;
    note.entry.outcome = *noted->earlier;
  }
  entries_[note.position] = std::move(note.entry);
}

Bytes Replay::ResultAt(uint32_t position) {
  const Entry& found = entry(position);
  if (continues() && !found.has_ended) {
    end_ = End{number_};
    if (found.sort >= Sort::kSleep) end_->wait[position] = found;
  }
  if (!continues()) return Leave();
  return found.outcome.code == 0 ? Bytes(found.outcome.value()) : found.outcome.status();
}

void Replay::EndWith(End::Cause cause, Bytes outcome) {
  if (const auto left = entries_.lower_bound(next_);
      cause != End::kStalls && left != entries_.end())
    Stall("the code has ended before the recorded step \"" + left->second.name +
          "\": restore it, and branch on Flow::version()");
  if (!end_.has_value()) end_ = End{number_, cause, Outcome::Of(std::move(outcome))};
}

Status Replay::Leave() {
  if (leaves_++ % kCallsPerUnwinding == 0 && std::uncaught_exceptions() == 0) throw Unwinding();
  return absl::CancelledError("this run of the workflow has ended");
}

}  // namespace quern::workflow
