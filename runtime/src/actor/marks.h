// Marks are empty dependencies by which parts of Quern recognise their own actors: HelperActor,
// CauseReader and EvictionExemption.

#ifndef QUERN_RUNTIME_SRC_ACTOR_MARKS_H_
#define QUERN_RUNTIME_SRC_ACTOR_MARKS_H_

#include "actor/actor_node.h"
#include "quern/runtime/extensions.h"
#include "quern/runtime/internal/helper_actor.h"

namespace quern::internal {

// Thread-safe.
template <typename Mark>
bool HasMark(const ActorNode& actor) {
  const Extensions* dependencies = actor.extras().dependencies.get();
  return dependencies != nullptr && dependencies->Find<Mark>() != nullptr;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_MARKS_H_
