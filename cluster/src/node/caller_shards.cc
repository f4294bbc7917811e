#include "node/caller_shards.h"

#include <algorithm>
#include <utility>

namespace quern::cluster {

bool CallerShards::HasWaiting(const GrainId& id) {
  Shard& shard = Of(id);
  absl::MutexLock lock(&shard.mutex);
  return shard.waiting.contains(id);
}

// Begins a new era. The old one is over when every call that holds its pointer has ended.
std::function<bool()> CallerShards::EarlierCallsHaveEnded() {
  std::vector<std::weak_ptr<const int>> eras;
  for (Shard& shard : shards_) {
    absl::MutexLock lock(&shard.mutex);
    eras.push_back(std::exchange(shard.era, std::make_shared<const int>(0)));
  }
  return [eras = std::move(eras)] {
    return std::ranges::all_of(eras, [](const auto& era) { return era.expired(); });
  };
}

std::vector<GrainId> CallerShards::TakeReceivers(const GrainId& sender, const Epoch& epoch) {
  std::vector<GrainId> receivers;
  for (Shard& shard : shards_) {
    absl::MutexLock lock(&shard.mutex);
    size_t next = receivers.size();
    for (shard.recent.Take(sender, &receivers); next < receivers.size(); ++next) {
      const auto waiting = shard.waiting.find(receivers[next]);
      if (waiting != shard.waiting.end()) waiting->second.NoteEnded(sender, epoch);
    }
  }
  std::ranges::sort(receivers);
  return receivers;
}

void CallerShards::Stop() {
  for (Shard& shard : shards_) {
    std::unordered_map<GrainId, WaitingLine, GrainIdHash> waiting;
    {
      absl::MutexLock lock(&shard.mutex);
      shard.stopped = true;
      waiting.swap(shard.waiting);
    }
    for (auto& [id, line] : waiting) {
      FailAll(line.TakeAll(),
              absl::UnavailableError("call " + id.ToString() + ": this node stops"));
    }
  }
}

}  // namespace quern::cluster
