// Implements the ways in which higher modules and operators end the activations of a System.

#include <algorithm>
#include <memory>
#include <utility>

#include "grain/grain_host.h"
#include "grain/mass_end.h"
#include "quern/runtime/end_by_force.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"
#include "scheduler/waiter.h"
#include "system/system_core.h"

namespace quern {

StatusOr<ForcedEnd> EndByForce(System& system, const GrainId& grain, Duration grace) {
  constexpr Duration kLookEvery = std::chrono::milliseconds(5);
  internal::SystemCore& core = *system.core();
  if (core.forked()) return core.Refused(absl::OkStatus());
  const internal::CellPtr<internal::Activation> activation = core.grain_host().Find(grain);
  if (!activation) {
    return absl::NotFoundError("end " + grain.ToString() + " by force: it is not active here");
  }
  activation->RequestStop();
  const Time deadline = TimeAfter(core.clock().Now(), grace);
  for (Time now = core.clock().Now(); now < deadline; now = core.clock().Now()) {
    if (activation->closed()) return ForcedEnd();
    internal::Waiter(&core).Wait(std::min(deadline, now + kLookEvery), /*cancellable=*/false);
  }
  if (activation->closed() || !core.grain_host().Abandon(*activation)) return ForcedEnd();
  const size_t messages = activation->Info().messages;
  core.logger().Log(LogLevel::kError,
                    "a grain was ended by force, and its handler is abandoned; it keeps its memory "
                    "and its messages until it returns or the process ends",
                    {{"grain", grain}, {"messages", messages}});
  return ForcedEnd{.abandoned = true, .messages = messages};
}

namespace internal {

void CancelGrains(System& system) { system.core()->grain_host().CancelAll(); }

void CancelGrain(System& system, const GrainId& id) {
  if (const auto activation = system.core()->grain_host().Find(id)) activation->RequestStop();
}

std::function<size_t()> DeactivateAtPace(System& system, Status why) {
  GrainHost& host = system.core()->grain_host();
  const auto ends = std::make_shared<MassEnd>(host.Current(), std::move(why),
                                              Deactivation::Cause::kRequest, &host.mass_ends());
  return [ends] { return ends->left(); };
}

void MoveGrainWhenQuiet(const System& system, const GrainId& id) {
  if (const auto activation = system.core()->grain_host().Find(id)) activation->MoveWhenQuiet();
}

Status FailedLastSaves(System& system) {
  return system.core()->grain_host().last_saves().Summary();
}

void ForgetFailedLastSaves(System& system) { system.core()->grain_host().last_saves().Forget(); }

}  // namespace internal
}  // namespace quern
