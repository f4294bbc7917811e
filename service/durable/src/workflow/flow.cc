#include "quern/workflow/flow.h"

#include <algorithm>

#include <absl/strings/str_cat.h>

#include "schedule/recurrence.h"
#include "workflow/parallel_steps.h"
#include "workflow/progress.h"
#include "workflow/replay.h"
#include "workflow/step_places.h"

namespace quern {

using workflow::Bytes;
using workflow::Sort;

namespace {

// The usual timeouts that make up the longest one which a transaction may have.
constexpr int kTransactionTimeoutsMax = 12;

// Makes the attempt of a single step if that is due, and returns its result.
Bytes TryAlone(workflow::Replay& replay, uint32_t position, std::string_view name,
               const StepPolicy& policy, const workflow::Replay::Work& work) {
  if (replay.IsDue(position, nullptr)) {
    auto& places = replay.system().Service<workflow::StepPlaces>();
    if (places.Take(replay.id(), name)) {
      replay.Try(position, nullptr, policy, work);
      places.Release(replay.id(), name);
    } else {
      replay.EndWith(workflow::End::kQueues, workflow::Value{std::string(name)});
    }
  }
  return replay.ResultAt(position);
}

}  // namespace

uint32_t Flow::version() const { return replay_.version(); }
const std::string& Flow::key() const { return replay_.id().key; }
System& Flow::system() const { return replay_.system(); }

Bytes Flow::RunStep(const Call& call, const Work& work) {
  const uint32_t position = replay_.Expect({std::string(call.name), Sort::kStep, {call.form}});
  return TryAlone(replay_, position, call.name, call.policy, std::bind_front(std::cref(work), 0));
}

std::vector<Bytes> Flow::RunSteps(const Call& call, size_t count, size_t bytes_min,
                                  const Work& work) {
  const workflow::Replay::Parallel all =
      replay_.ExpectAll(std::string(call.name), {call.form}, count, bytes_min);
  const auto attempt = [&](uint32_t position) {
    replay_.Try(position, &all, call.policy,
                std::bind_front(std::cref(work), position - all.first));
  };
  if (replay_.runs_steps()) replay_.Announce(std::nullopt, all, call.policy);
  if (replay_.runs_steps()) workflow::ParallelSteps(replay_, all, call.policy, attempt).Run();
  return replay_.ResultsOf(all);
}

// The workflow stalls if a kind or a store cannot take part, or a handler throws, because a correction can help.
Bytes Flow::RunTransaction(const Call& call, std::vector<Participant> grains,
                           const std::function<Bytes(Transaction&)>& work) {
  const uint32_t position =
      replay_.Expect({std::string(call.name), Sort::kTransaction, {call.form}});
  grains.emplace_back(replay_.grain());
  bool has_begun = false;
  const auto work_and_note = [&](Transaction& transaction) -> Bytes {
    has_begun = true;
    Bytes result = work(transaction);
    if (!result.ok()) return result;
    const auto noted = transaction.Ask(replay_.grain(), replay_.NoteOf(position, result));
    if (absl::IsOutOfRange(noted.status())) replay_.EndWith(workflow::End::kStalls, noted.status());
    if (!noted.ok() || noted->earlier.has_value())
      return absl::UnavailableError("the workflow has not recorded the transaction");
    replay_.BeginCommit(position);
    return result;
  };
  return TryAlone(
      replay_, position, call.name, call.policy, [&](const Attempt& attempt, Status&) -> Bytes {
        // Each attempt gets more time. Otherwise a slow grain would keep the workflow from ending.
        const Duration timeout =
            TransactionOptions().timeout * std::min(attempt.number, kTransactionTimeoutsMax);
        Bytes result = quern::Transact(grains, work_and_note, {.timeout = timeout});
        if (!absl::IsUnknown(result.status()) &&
            (has_begun || !absl::IsFailedPrecondition(result.status())))
          return result;
        replay_.Stall(std::string(result.status().message()));
        return absl::UnavailableError(result.status().message());
      });
}

Bytes Flow::Wait(std::string_view name, std::string_view signal, Duration duration) {
  if (!signal.empty() && std::ranges::count(replay_.program().signals, signal) == 0)
    replay_.Stall("its WorkflowApi does not list the signal " + std::string(signal));
  const WallTime now = system().clock().WallNow();
  // If this clock is behind, its correction must not end the wait. If it is right, Progress::NoteClock() counts.
  const WallTime from = replay_.started() - workflow::kClockStepMin > now ? replay_.started() : now;
  return replay_.ResultAt(
      replay_.Expect({.name = std::string(name),
                      .sort = signal.empty() ? Sort::kSleep : Sort::kSignal,
                      .type = std::string(signal),
                      .due = schedule::WallTimeAfter(from, std::max(duration, Duration())),
                      .began = now,
                      .changed = from}));
}

Status Flow::RestartWith(std::string_view type, Bytes input) {
  if (type != replay_.program().input)
    replay_.Stall("Restart() needs a " + std::string(replay_.program().input));
  if (!input.ok()) replay_.Stall(std::string(input.status().message()));
  replay_.EndWith(workflow::End::kRestarts, std::move(input));
  return absl::CancelledError("the workflow restarts");
}

Status Flow::Unreadable(std::string_view name, const Status& why) {
  replay_.Stall(absl::StrCat("the recorded result of \"", std::string(name),
                             "\" does not parse: ", why.message()));
  return replay_.Leave();
}

}  // namespace quern
