// Finds the grain or name that is to blame for what a turn does.
//
// Async-signal-safe. For the thread of the turn, or of its offloaded function.

#ifndef QUERN_RUNTIME_SRC_SYSTEM_CULPRIT_H_
#define QUERN_RUNTIME_SRC_SYSTEM_CULPRIT_H_

#include "actor/actor_cell.h"
#include "grain/activation.h"
#include "named/tenancy.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/quarantine.h"

namespace quern::internal {

struct Culprit {
  const GrainId* id = nullptr;  // null for a plain actor, and for Quern's own kinds
  GrainServices* services = nullptr;
};

inline Culprit CulpritOf(const ScheduledTurn& turn) {
  if (const auto* grain = dynamic_cast<const Activation*>(turn.runnable)) {
    if (!IsProgramKind(grain->grain_id().kind)) return {};
    return {&grain->grain_id(), &grain->services()};
  }
  const auto* actor = dynamic_cast<const ActorCell*>(turn.runnable);
  if (actor == nullptr) return {};
  const ActorExtras& extras = actor->extras();
  const GrainId* id = nullptr;
  if (const auto* tenancy = dynamic_cast<const Tenancy*>(extras.owner)) {
    id = &tenancy->id();
  } else if (extras.dependencies != nullptr) {
    if (const auto* mark = extras.dependencies->Find<WorksForGrain>()) id = &mark->id;
  }
  if (id == nullptr || !MayBeQuarantined(id->kind)) return {};
  return {id, &static_cast<GrainServices&>(actor->services())};
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SYSTEM_CULPRIT_H_
