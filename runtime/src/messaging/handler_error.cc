#include "messaging/handler_error.h"

#include <string>
#include <utility>

#include <absl/strings/cord.h>

#include "messaging/ask_outcome.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/cause.h"
#include "scheduler/runnable.h"

namespace quern::internal {

Status AfterEffects(const Status& error) {
  if (absl::IsResourceExhausted(error)) return AsHandlerError(error);
  if (!absl::IsUnavailable(error)) return error;
  Status unsafe = absl::DeadlineExceededError(
      std::string(error.message()) +
      "; the handler had saved or sent something before, which a retry would repeat");
  error.ForEachPayload([&](auto name, const absl::Cord& value) { unsafe.SetPayload(name, value); });
  return unsafe;
}

Status AsHandlerError(Status error) {
  return WithCause(std::move(error), ErrorCause::kFromHandler);
}

Status AsRefusalOfProgram(Status error) {
  return WithCause(std::move(error), ErrorCause::kFromHandler, "refusal");
}

Status ForAsker(Envelope& ask, Status error) {
  if (ask.ask().completion->MarksHandlerErrors()) return error;
  return WithoutCause(std::move(error), ErrorCause::kFromHandler);
}

void ReviseError(Envelope* ask, bool had_effects) {
  void* const slot = ask->ask().slot;
  Status error = StatusInSlot(slot);
  if (had_effects) error = AfterEffects(error);
  error = ForAsker(*ask, AsHandlerError(std::move(error)));
  ask->signature->destroy_slot(slot);
  ask->signature->construct_error(slot, std::move(error));
  MarkAskFailed(*ask);
}

void ReviseReturnedError(Envelope* ask) {
  const ScheduledTurn* const turn = CurrentScheduledTurn();
  ReviseError(ask, turn != nullptr && turn->effects.any() && turn->effects.met_unavailable());
}

}  // namespace quern::internal
