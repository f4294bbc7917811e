#include "messaging/handler_ending.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "messaging/envelope_extra.h"
#include "messaging/handler_error.h"
#include "scheduler/output_gate.h"

namespace quern::internal {

bool AtHandlerEnd(const void* owner, HandlerEndStep step) {
  if (CurrentScheduledTurn() == nullptr) return false;
  ScheduledTurn* const turn = CurrentScheduledTurn()->handler;
  if (turn->output == nullptr || turn->envelope == nullptr) return false;
  const OutputGate* const gate = ClosedGateOf(turn);
  if (gate != nullptr && gate->in_transaction()) return false;
  if (turn->ending == nullptr) turn->ending = new HandlerEnding;
  auto& steps = turn->ending->steps;
  const auto is_own = [owner](const auto& added) { return added.first == owner; };
  if (std::ranges::none_of(steps, is_own)) steps.emplace_back(owner, std::move(step));
  return true;
}

void AtLateFailure(LateFailureStep step) {
  CurrentScheduledTurn()->handler->ending->late_step = std::move(step);
}

// The turn has no steps while they run, because one of them may fail the ask.
Status RunHandlerEnding(ScheduledTurn& turn, HandlerEnd end) {
  std::unique_ptr<HandlerEnding> ending(std::exchange(turn.ending, nullptr));
  end.failed |= turn.failed;
  Status status;
  for (const auto& [owner, step] : ending->steps) status.Update(step(end));
  if (!end.is_last) turn.ending = ending.release();
  return status;
}

void RunHandlerEnding(ScheduledTurn& turn, Envelope* ask, bool is_last) {
  void* const slot = ask->ask().slot;
  const bool failed = !StatusInSlot(slot).ok();
  Status ended = RunHandlerEnding(turn, {.failed = failed, .is_last = is_last});
  if (failed || ended.ok()) return;
  ask->signature->destroy_slot(slot);
  ask->signature->construct_error(slot, std::move(ended));
  ReviseError(ask, turn.effects.any());
}

}  // namespace quern::internal
