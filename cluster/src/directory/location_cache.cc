#include "quern/cluster/location_cache.h"

#include <algorithm>
#include <ostream>
#include <utility>

#include "quern/runtime/internal/reused_memory.h"

namespace quern::cluster {
namespace {

using quern::internal::IsSameText;
using quern::internal::ShortLock;

constexpr uint64_t kUsesMask = (uint64_t{1} << 62) - 1;  // it is never reached
constexpr size_t kEvictionCandidates = 8;
constexpr size_t kSmallShardMax = 128;
constexpr size_t kLeftInShardMax = 8;

}  // namespace

std::ostream& operator<<(std::ostream& out, const Location& location) {
  return out << location.peer << " at epoch " << location.epoch;
}

LocationCache::LocationCache(size_t capacity)
    : shard_capacity_(std::max<size_t>(1, (capacity + kLocationShards - 1) / kLocationShards)) {}

Epoch LocationCache::Entry::epoch() const {
  Epoch whole = group->first.epoch;
  whole.counter = counter;
  return whole;
}

void LocationCache::Entry::CopyTo(Location* out) const {
  const Group& shared = group->first;
  quern::internal::Overwrite(shared.address, &out->peer.address);
  out->peer.process_id = shared.process;
  out->epoch = epoch();
  out->is_local = shared.is_local;
  out->previous = nullptr;
}

Location LocationCache::Entry::location() const {
  Location whole;
  CopyTo(&whole);
  return whole;
}

// Two grains may have the same hash, so the name decides.
LocationCache::Entry* LocationCache::Shard::Find(const Key& key) {
  return entries.Find(key.table_id(), [&](const Entry& entry) {
    return IsSameText(entry.key, key.id->key) && IsSameText(entry.group->first.kind, key.id->kind);
  });
}

LocationCache::Groups::iterator LocationCache::Shard::Join(const std::string& kind,
                                                           const Location& location) {
  const quern::internal::Scratch<Group> wanted;
  wanted->epoch = location.epoch;
  wanted->epoch.counter = 0;
  wanted->process = location.peer.process_id;
  wanted->is_local = location.is_local;
  quern::internal::Overwrite(kind, &wanted->kind);
  quern::internal::Overwrite(location.peer.address, &wanted->address);
  const auto group = groups.try_emplace(*wanted).first;
  ++group->second;
  return group;
}

void LocationCache::Shard::Leave(Groups::iterator group) {
  if (--group->second == 0) groups.erase(group);
}

void LocationCache::Shard::Remove(const Entry* entry) {
  Leave(entry->group);
  entries.Erase(entry);
}

void LocationCache::Shard::Sift(absl::FunctionRef<bool(Entry&)> stays) {
  entries.EraseIf([&](Entry& entry) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (stays(entry)) return false;
    Leave(entry.group);
    return true;
  });
  entries.ShrinkIfSparse();
}

std::optional<Location> LocationCache::Find(const Key& key) {
  Location location;
  if (Find(key, &location)) return location;
  return std::nullopt;
}

bool LocationCache::Find(const Key& key, Location* out) { return Find(key, out, false); }

[[gnu::flatten]] bool LocationCache::Find(const Key& key, Location* out, bool tells) {
  Shard& shard = ShardOf(key);
  const ShortLock::Holder lock(shard.mutex);
  Entry* const found = shard.Find(key);
  if (found == nullptr || found->retired) return false;
  found->used_at = ++shard.uses & kUsesMask;
  if (tells) found->told = true;
  found->CopyTo(out);
  return true;
}

std::optional<Location> LocationCache::LastRoute(const Key& key) const {
  Shard& shard = ShardOf(key);
  const ShortLock::Holder lock(shard.mutex);
  const Entry* const found = shard.Find(key);
  if (found == nullptr) return std::nullopt;
  return found->location();
}

std::optional<Location> LocationCache::TakeTold(const Key& key) {
  Shard& shard = ShardOf(key);
  const ShortLock::Holder lock(shard.mutex);
  Entry* const found = shard.Find(key);
  if (found == nullptr) return std::nullopt;
  std::optional<Location> told;
  if (found->Retire()) told = found->location();
  shard.Remove(found);
  return told;
}

void LocationCache::Put(const Key& key, const Location& location) { Put(key, location, false); }

void LocationCache::Put(const Key& key, const Location& location, bool told) {
  Put(key, location, told, /*retired=*/false);
}

void LocationCache::PutRetired(const Key& key, const Location& location) {
  Put(key, location, /*told=*/true, /*retired=*/true);
}

void LocationCache::Put(const Key& key, const Location& location, bool told, bool retired) {
  Shard& shard = ShardOf(key);
  const ShortLock::Holder lock(shard.mutex);
  if (const Entry* const found = shard.Find(key)) {
    if (found->epoch() > location.epoch) return;
    shard.Remove(found);
  } else if (shard.entries.size() >= shard_capacity_) {
    shard.Remove(shard.entries.LeastNear(
        key.table_id(), kEvictionCandidates,
        [](const Entry& a, const Entry& b) { return a.used_at < b.used_at; }));
  }
  Entry entry{.key = key.id->key,
              .group = shard.Join(key.id->kind, location),
              .counter = location.epoch.counter,
              .used_at = ++shard.uses & kUsesMask,
              .told = told,
              .retired = retired};
  shard.entries.Add(key.table_id()) = std::move(entry);
  if (shard.entries.size() > kSmallShardMax && !std::exchange(shard.is_large, true))
    ++large_shards_;
}

size_t LocationCache::Age(size_t shard) {
  Shard& aged = shards_[shard];
  const ShortLock::Holder lock(aged.mutex);
  const uint64_t unused_since = aged.aged_at.front();
  std::shift_left(aged.aged_at.begin(), aged.aged_at.end(), 1);
  aged.aged_at.back() = aged.uses;
  const size_t before = aged.entries.size();
  if (aged.is_large) aged.Sift([&](const Entry& entry) { return entry.used_at > unused_since; });
  // The rest of a scan would keep many pages, so the shard is aged until it is nearly empty.
  if (aged.entries.size() <= kLeftInShardMax && std::exchange(aged.is_large, false))
    --large_shards_;
  return before - aged.entries.size();
}

void LocationCache::Erase(const Key& key, const Epoch& epoch) {
  Shard& shard = ShardOf(key);
  const ShortLock::Holder lock(shard.mutex);
  Entry* const found = shard.Find(key);
  if (found == nullptr || found->epoch() > epoch || found->Retire()) return;
  shard.Remove(found);
  shard.entries.ShrinkIfSparse();
}

void LocationCache::EraseProcess(const remoting::ProcessId& process) {
  Sift([&](Entry& entry) { return entry.group->first.process != process; });
}

void LocationCache::RetireProcess(const remoting::ProcessId& process) {
  Sift([&](Entry& entry) { return entry.group->first.process != process || entry.Retire(); });
}

void LocationCache::RetireTerm(uint64_t term) {
  Sift([&](Entry& entry) { return entry.group->first.epoch.home_term != term || entry.Retire(); });
}

void LocationCache::Sift(absl::FunctionRef<bool(Entry&)> stays) {
  for (Shard& shard : shards_) {
    const ShortLock::Holder lock(shard.mutex);
    shard.Sift(stays);
  }
}

size_t LocationCache::size() const {
  size_t size = 0;
  for (Shard& shard : shards_) {
    const ShortLock::Holder lock(shard.mutex);
    size += shard.entries.size();
  }
  return size;
}

}  // namespace quern::cluster
