#include "system/spawn_notes.h"

#include <algorithm>
#include <vector>

#include "system/actor_refs.h"
#include "system/system_core.h"
#include "system/system_network_port.h"

namespace quern::internal {

SpawnNotes& SpawnNotes::Of(const SystemCore& core) {
  return static_cast<SystemNetworkPort&>(core.network_port()).spawn_notes();
}

// The tree of actors has locks of its own, so it is searched without this one.
void SpawnNotes::Add(const SystemCore& core, LocalActor actor, SpawnNote note) {
  std::vector<LocalActor> ended;
  {
    absl::MutexLock lock(&mutex_);
    notes_[actor.id] = {std::move(actor.path), std::move(note)};
    if (notes_.size() < sweep_at_) return;
    sweep_at_ = 2 * notes_.size();
    for (const auto& [id, noted] : notes_) ended.push_back({noted.first, id});
  }
  std::erase_if(ended, [&](const LocalActor& one) { return bool{FindLocal(core, one)}; });
  absl::MutexLock lock(&mutex_);
  for (const LocalActor& one : ended) notes_.erase(one.id);
  sweep_at_ = std::max(kSweepAtMin, 2 * notes_.size());
}

SpawnNote SpawnNotes::Find(uint64_t actor_id) const {
  absl::MutexLock lock(&mutex_);
  const auto found = notes_.find(actor_id);
  return found == notes_.end() ? SpawnNote() : found->second.second;
}

}  // namespace quern::internal
