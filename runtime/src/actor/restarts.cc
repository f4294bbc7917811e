#include "quern/runtime/internal/restarts.h"

#include <limits>

#include "actor/actor_cell.h"
#include "cell/turn.h"
#include "quern/runtime/spawn_options.h"
#include "quern/runtime/system_options.h"

namespace quern::internal {

void KeepRunning(const SystemOptions& system, SpawnOptions* options) {
  constexpr int kNoLimit = std::numeric_limits<int>::max();
  if (!options->supervisor.is_default() || !system.supervisor.is_default()) return;
  options->supervisor = Supervisor().Restarts(kNoLimit, kRestartWindow);
  const bool limits_start = options->start_tries > 0 || options->start_timeout > Duration::zero() ||
                            system.start_tries != kStartTriesDefault ||
                            system.start_timeout != kStartTimeoutDefault;
  if (limits_start) return;
  options->start_tries = kNoLimit;
  options->start_timeout = Duration::max();
}

void KeepRunning(Cell& worker) {
  if (ActorCell* const actor = AsActor(&worker)) actor->MakeExtras().keeps_running = true;
}

std::shared_ptr<void>* KeptOverRestart() {
  const Turn* const turn = CurrentTurn();
  const ActorCell* const actor = turn == nullptr ? nullptr : AsActor(turn->cell);
  if (actor == nullptr || actor->state() != ActorState::kRestarting) return nullptr;
  return &actor->extras().failures->kept();
}

}  // namespace quern::internal
