// Remembers why actors of this process were placed here by their own process's spawns, for
// System::Explain(). A Ref to such an actor points to its cell, which has no room for that.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_SYSTEM_SPAWN_NOTES_H_
#define QUERN_RUNTIME_SRC_SYSTEM_SPAWN_NOTES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "network/spawn_note.h"
#include "quern/runtime/remote_actor.h"

namespace quern::internal {

class SystemCore;

class SpawnNotes {
 public:
  // Returns the notes of a system.
  static SpawnNotes& Of(const SystemCore& core);

  // Adds a note. Whenever their number has doubled, those of actors that have stopped are dropped.
  void Add(const SystemCore& core, LocalActor actor, SpawnNote note);

  // Returns the note of an actor, or an empty one.
  SpawnNote Find(uint64_t actor_id) const;

 private:
  static constexpr size_t kSweepAtMin = 64;

  mutable absl::Mutex mutex_;
  std::map<uint64_t, std::pair<std::string, SpawnNote>> notes_
      ABSL_GUARDED_BY(mutex_);  // with paths
  size_t sweep_at_ ABSL_GUARDED_BY(mutex_) = kSweepAtMin;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SYSTEM_SPAWN_NOTES_H_
