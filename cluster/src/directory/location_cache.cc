#include "quern/cluster/location_cache.h"

#include <algorithm>
#include <iterator>
#include <ostream>
#include <utility>

#include "quern/runtime/internal/shrinking.h"

namespace quern::cluster {
namespace {

constexpr size_t kSmallShardMax = 128;
constexpr size_t kLeftInShardMax = 8;

}  // namespace

std::ostream& operator<<(std::ostream& out, const Location& location) {
  return out << location.peer << " at epoch " << location.epoch;
}

LocationCache::LocationCache(size_t capacity)
    : shard_capacity_(std::max<size_t>(1, (capacity + kLocationShards - 1) / kLocationShards)) {}

// Uses the high bits of the hash, because the table inside the shard uses the low ones.
size_t LocationCache::PlaceOf(const GrainId& id) {
  return (GrainIdHash()(id) >> 48) % kLocationShards;
}

std::optional<Location> LocationCache::Find(const GrainId& id) {
  Location location;
  if (Find(id, &location)) return location;
  return std::nullopt;
}

bool LocationCache::Find(const GrainId& id, Location* out) { return Find(id, out, false); }

bool LocationCache::Find(const GrainId& id, Location* out, bool tells) {
  Shard& shard = ShardOf(id);
  absl::MutexLock lock(&shard.mutex);
  const auto found = shard.by_id.find(id);
  if (found == shard.by_id.end() || found->second->retired) return false;
  shard.order.splice(shard.order.begin(), shard.order, found->second);
  found->second->used_at = shard.age;
  if (tells) found->second->told = true;
  *out = found->second->location;
  return true;
}

std::optional<Location> LocationCache::LastRoute(const GrainId& id) const {
  const Shard& shard = shards_[PlaceOf(id)];
  absl::MutexLock lock(&shard.mutex);
  const auto found = shard.by_id.find(id);
  if (found == shard.by_id.end()) return std::nullopt;
  return found->second->location;
}

std::optional<Location> LocationCache::TakeTold(const GrainId& id) {
  Shard& shard = ShardOf(id);
  absl::MutexLock lock(&shard.mutex);
  const auto node = shard.by_id.extract(id);
  if (node.empty()) return std::nullopt;
  std::optional<Location> told;
  if (node.mapped()->Retire()) told = std::move(node.mapped()->location);
  shard.order.erase(node.mapped());
  return told;
}

void LocationCache::Put(const GrainId& id, const Location& location) { Put({id, location}); }

void LocationCache::Put(const GrainId& id, const Location& location, bool told) {
  Put({id, location, told});
}

void LocationCache::PutRetired(const GrainId& id, const Location& location) {
  Put({.id = id, .location = location, .told = true, .retired = true});
}

void LocationCache::Put(Entry entry) {
  Shard& shard = ShardOf(entry.id);
  absl::MutexLock lock(&shard.mutex);
  entry.used_at = shard.age;
  if (const auto found = shard.by_id.find(entry.id); found != shard.by_id.end()) {
    if (found->second->location.epoch > entry.location.epoch) return;
    *found->second = std::move(entry);
    shard.order.splice(shard.order.begin(), shard.order, found->second);
    return;
  }
  if (shard.order.size() >= shard_capacity_) {
    shard.by_id.erase(shard.order.back().id);
    shard.order.pop_back();
  }
  shard.order.push_front(std::move(entry));
  shard.by_id.emplace(shard.order.front().id, shard.order.begin());
  if (shard.order.size() > kSmallShardMax && !std::exchange(shard.is_large, true)) ++large_shards_;
}

size_t LocationCache::Age(size_t shard) {
  Shard& aged = shards_[shard];
  absl::MutexLock lock(&aged.mutex);
  ++aged.age;
  const size_t before = aged.order.size();
  while (aged.is_large && !aged.order.empty() && aged.age - aged.order.back().used_at > kAgeMax) {
    aged.by_id.erase(aged.order.back().id);
    aged.order.pop_back();
  }
  quern::internal::ShrinkIfSparse(aged.by_id);
  // The rest of a scan would keep many pages, so the shard is aged until it is nearly empty.
  if (aged.order.size() <= kLeftInShardMax && std::exchange(aged.is_large, false)) --large_shards_;
  return before - aged.order.size();
}

void LocationCache::Erase(const GrainId& id, const Epoch& epoch) {
  Shard& shard = ShardOf(id);
  absl::MutexLock lock(&shard.mutex);
  const auto found = shard.by_id.find(id);
  if (found == shard.by_id.end() || found->second->location.epoch > epoch) return;
  if (found->second->Retire()) return;
  shard.order.erase(found->second);
  shard.by_id.erase(found);
}

void LocationCache::EraseProcess(const remoting::ProcessId& process) {
  Sift([&](Entry& entry) { return entry.location.peer.process_id != process; });
}

void LocationCache::RetireProcess(const remoting::ProcessId& process) {
  Sift([&](Entry& entry) { return entry.location.peer.process_id != process || entry.Retire(); });
}

void LocationCache::RetireTerm(uint64_t term) {
  Sift([&](Entry& entry) { return entry.location.epoch.home_term != term || entry.Retire(); });
}

void LocationCache::Sift(absl::FunctionRef<bool(Entry&)> stays) {
  for (Shard& shard : shards_) {
    absl::MutexLock lock(&shard.mutex);
    for (auto it = shard.order.begin(); it != shard.order.end();) {
      const auto next = std::next(it);
      if (!stays(*it)) {
        shard.by_id.erase(it->id);
        shard.order.erase(it);
      }
      it = next;
    }
  }
}

size_t LocationCache::size() const {
  size_t size = 0;
  for (const Shard& shard : shards_) {
    absl::MutexLock lock(&shard.mutex);
    size += shard.order.size();
  }
  return size;
}

}  // namespace quern::cluster
