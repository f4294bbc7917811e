// Implements the ways in which higher modules and operators end the activations of a System.

#include <algorithm>
#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "actor/wind_down.h"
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
namespace {

// Ends the grains of a node that leaves. One with a Deferred or an ask under way gets the time that a named
// actor gets for those, because they cannot move.
class LeavingGrains {
 public:
  LeavingGrains(SystemCore& core, Status why)
      : core_(core), why_(std::move(why)), waiting_(core.grain_host().Current()) {}

  // Returns the number of grains that have not been asked to end yet.
  size_t EndMore() {
    const Time now = core_.clock().Now();
    MassEndState& state = core_.grain_host().mass_ends();
    const bool is_first = !std::exchange(has_begun_, true);
    const bool cancels = !is_first && state.cancels;
    const bool may_wait = now < until_ && !cancels && !core_.stopping();
    std::vector<CellPtr<Activation>> due;
    if (is_first || !may_wait || now >= next_look_) {
      next_look_ = now + kLookAtWorkEvery;
      for (CellPtr<Activation>& grain : std::exchange(waiting_, {})) {
        (may_wait && AwaitsWork(*grain, now) ? waiting_ : due).push_back(std::move(grain));
      }
    }
    if (cancels) {
      for (const CellPtr<Activation>& grain : due) {
        grain->RequestEnd(why_);
        grain->RequestStop();
      }
    } else if (is_first || !due.empty()) {
      ends_.emplace_back(std::move(due), why_, Deactivation::Cause::kRequest, &state);
    }
    size_t left = waiting_.size();
    for (const MassEnd& end : ends_) left += end.left();
    return left;
  }

 private:
  static constexpr Duration kLookAtWorkEvery = std::chrono::milliseconds(50);

  // Work without a deadline only keeps a grain active, and Quern's own kinds repeat their work elsewhere.
  static bool AwaitsWork(Activation& grain, Time now) {
    const OpenWork& work = *grain.open_work();
    return work.IsOpen(now) && !work.IsOpen(kNever - Duration(1)) && !grain.closed() &&
           !grain.grain_id().kind.starts_with("quern.");
  }

  SystemCore& core_;
  const Status why_;
  const Time until_ = TimeAfter(core_.clock().Now(), kWindDownFollowUpTime);
  Time next_look_{};
  bool has_begun_ = false;
  std::vector<CellPtr<Activation>> waiting_;
  std::list<MassEnd> ends_;
};

}  // namespace

void CancelGrains(System& system) { system.core()->grain_host().CancelAll(); }

void CancelGrain(System& system, const GrainId& id) {
  if (const auto activation = system.core()->grain_host().Find(id)) activation->RequestStop();
}

std::function<size_t()> DeactivateAtPace(System& system, Status why) {
  const auto ends = std::make_shared<LeavingGrains>(*system.core(), std::move(why));
  ends->EndMore();
  return [ends] { return ends->EndMore(); };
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
