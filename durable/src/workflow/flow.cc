#include "quern/workflow/flow.h"

#include <algorithm>

#include <absl/strings/str_cat.h>

#include "quern/runtime/fiber_group.h"
#include "schedule/recurrence.h"
#include "workflow/replay.h"

namespace quern {

using workflow::Bytes;
using workflow::Sort;

uint32_t Flow::version() const { return replay_.version(); }
const std::string& Flow::key() const { return replay_.key(); }
System& Flow::system() const { return replay_.system(); }

std::vector<Bytes> Flow::RunSteps(const Call& call, std::optional<size_t> count, const Work& work) {
  std::vector<uint32_t> positions;
  for (size_t i = 0; i < count.value_or(1); ++i) {
    std::string name(call.name);
    if (count.has_value()) absl::StrAppend(&name, " ", i + 1, "/", *count);
    positions.push_back(replay_.Expect({std::move(name), Sort::kStep, {call.form}}));
  }
  size_t next = 0;
  const auto try_all = [&] {
    while (next < positions.size()) {
      const size_t index = next++;
      replay_.Try(positions[index], call.policy, std::bind_front(std::cref(work), index));
    }
  };
  if (positions.size() > 1 && replay_.runs_steps()) {
    FiberGroup group;
    for (size_t i = 0; i < std::min(positions.size(), kWorkflowStepsAtOnceMax); ++i)
      group.Go(try_all);
    group.Wait().IgnoreError();  // if no fiber could be started, this one does the work
  }
  try_all();
  std::vector<Bytes> results;
  results.reserve(positions.size());
  for (const uint32_t position : positions) results.push_back(replay_.ResultAt(position));
  return results;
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
  replay_.Try(position, call.policy, [&](const Attempt&) -> Bytes {
    Bytes result = quern::Transact(grains, work_and_note);
    if (!absl::IsUnknown(result.status()) &&
        (has_begun || !absl::IsFailedPrecondition(result.status())))
      return result;
    replay_.Stall(std::string(result.status().message()));
    return absl::UnavailableError(result.status().message());
  });
  return replay_.ResultAt(position);
}

Bytes Flow::Wait(std::string_view name, std::string_view signal, Duration duration) {
  if (!signal.empty() && std::ranges::count(replay_.program().signals, signal) == 0)
    replay_.Stall("its WorkflowApi does not list the signal " + std::string(signal));
  return replay_.ResultAt(
      replay_.Expect({.name = std::string(name),
                      .sort = signal.empty() ? Sort::kSleep : Sort::kSignal,
                      .type = std::string(signal),
                      .due = schedule::WallTimeAfter(system().clock().WallNow(),
                                                     std::max(duration, Duration()))}));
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
