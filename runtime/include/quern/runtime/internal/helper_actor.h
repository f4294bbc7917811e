// Marks the actors that higher modules of Quern spawn for their own work, such as feeds and work
// pools. Eviction neither counts nor stops them and their children.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_HELPER_ACTOR_H_
#define QUERN_RUNTIME_INTERNAL_HELPER_ACTOR_H_

#include <memory>

#include "quern/runtime/extensions.h"
#include "quern/runtime/spawn_options.h"

namespace quern::internal {

// The mark, among the dependencies of such an actor.
struct HelperActor {};

// Returns the options with which such an actor is spawned.
inline SpawnOptions HelperOptions() {
  // Never freed, because static destructors may still spawn.
  static const auto* const marked = new std::shared_ptr<const Extensions>(
      std::make_shared<Extensions>(Extensions().With(std::make_shared<HelperActor>())));
  return {.dependencies = *marked};
}

// The mark of a helper whose asks fail with all their causes (cause.h).
struct CauseReader {};

inline SpawnOptions CauseReaderOptions() {
  static const auto* const marked = new std::shared_ptr<const Extensions>(
      std::make_shared<Extensions>(Extensions()
                                       .With(std::make_shared<HelperActor>())
                                       .With(std::make_shared<CauseReader>())));
  return {.dependencies = *marked};
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HELPER_ACTOR_H_
