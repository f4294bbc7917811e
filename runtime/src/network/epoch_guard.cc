#include "network/epoch_guard.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/internal/foreign_epoch.h"
#include "quern/runtime/internal/short_text.h"

namespace quern::internal {
namespace {

// Returns an id for the grain of that datacenter. No kind has an '@'.
GrainId WithMark(GrainId id, uint64_t mark) {
  id.kind += "@" + std::to_string(mark);
  return id;
}

std::string AsIssued(Epoch epoch) {
  if (IsForeign(epoch)) epoch.home_term = 0;
  return epoch.ToString();
}

}  // namespace

EpochGuard::EpochGuard(size_t grains_max)
    : shard_grains_max_(std::max<size_t>(1, grains_max / kShards)) {}

[[gnu::always_inline]] inline EpochGuard::Slot* EpochGuard::Shard::Find(const GrainKey& key) {
  return by_hash.Find(key.table_id(), [&](const Slot& slot) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return key.Names(entries[slot.entry].id);
  });
}

EpochGuard::Slot& EpochGuard::Add(Shard& shard, const GrainKey& key) const {
  constexpr size_t kCandidates = 8;
  auto index = static_cast<uint32_t>(shard.entries.size());
  if (index < shard_grains_max_) {
    shard.entries.emplace_back();
  } else {
    const Slot* const oldest = shard.by_hash.LeastNear(
        key.table_id(), kCandidates, [now = shard.uses](const Slot& a, const Slot& b) {
          return now - a.used_at > now - b.used_at;
        });
    index = oldest->entry;
    shard.by_hash.Erase(oldest);
  }
  Entry& entry = shard.entries[index];
  Overwrite(key.id->kind, &entry.id.kind);
  Overwrite(key.id->key, &entry.id.key);
  entry.epochs = {};
  return shard.by_hash.Add(key.table_id()) = {.entry = index};
}

Epoch EpochGuard::RaiseTo(const GrainKey& key, const Epoch& epoch, bool is_heard,
                          Hold& hold) ABSL_NO_THREAD_SAFETY_ANALYSIS {
  Shard& shard = ShardOf(key);
  hold.emplace(shard.mutex);
  Slot* const found = shard.Find(key);
  Slot& slot = found != nullptr ? *found : Add(shard, key);
  slot.used_at = ++shard.uses;
  Epochs& known = shard.entries[slot.entry].epochs;
  if (IsSameBytes(known.highest, epoch) || known.highest < epoch) {
    known.highest = epoch;
    if (is_heard) known.heard = epoch;
  }
  return known.highest;
}

Epoch EpochGuard::HeardAbove(const GrainKey& key, const Epoch& epoch,
                             Hold& hold) ABSL_NO_THREAD_SAFETY_ANALYSIS {
  Shard& shard = ShardOf(key);
  hold.emplace(shard.mutex);
  const Slot* const found = shard.Find(key);
  return found == nullptr ? epoch : std::max(epoch, shard.entries[found->entry].epochs.heard);
}

bool EpochGuard::Raise(const GrainKey& key, const Epoch& epoch) {
  Hold hold;
  return RaiseTo(key, epoch, /*is_heard=*/false, hold) == epoch;
}

Status EpochGuard::Check(const SenderStamp& from) {
  if (from.grain.kind.empty() || from.epoch.IsZero()) return absl::OkStatus();
  Hold hold;
  return CheckAndHold(from, /*is_from_peer=*/true, hold);
}

Status EpochGuard::CheckAndHold(const SenderStamp& from, bool is_from_peer, Hold& hold) {
  const Epoch highest =
      !is_from_peer ? HeardAbove(from.grain, from.epoch, hold)
      : IsForeign(from.epoch)
          ? RaiseTo(WithMark(from.grain, from.epoch.home_term), from.epoch, /*is_heard=*/true, hold)
          : RaiseTo(from.grain, from.epoch, /*is_heard=*/true, hold);
  if (highest == from.epoch) return absl::OkStatus();
  return WithReason(
      absl::AbortedError("message from " + from.grain.ToString() + " at epoch " +
                         AsIssued(from.epoch) + ": superseded by epoch " + AsIssued(highest)),
      Reason::kStaleEpoch);
}

void EpochGuard::Shard::Keep(size_t count, absl::FunctionRef<bool(const Epochs&)> stays) {
  const ShortLock::Holder lock(mutex);
  std::vector<Entry> former = std::exchange(entries, {});
  std::vector<std::pair<uint64_t, Slot>> kept;
  by_hash.ForEach([&](uint64_t id, const Slot& slot) {
    if (stays(former[slot.entry].epochs)) kept.emplace_back(id, slot);
  });
  std::ranges::sort(kept, {}, [now = uses](const auto& one) { return now - one.second.used_at; });
  kept.resize(std::min(kept.size(), count));
  by_hash.Clear();
  for (const auto& [id, slot] : kept) {
    by_hash.Add(id) = {static_cast<uint32_t>(entries.size()), slot.used_at};
    // A copy, because a long key that lay between ended grains would keep a page of memory.
    entries.push_back(former[slot.entry]);
  }
}

void EpochGuard::Shrink(size_t grains) {
  for (Shard& shard : shards_) shard.Keep(grains / kShards, [](const Epochs&) { return true; });
}

void EpochGuard::Compact() {
  for (Shard& shard : shards_) {
    shard.Keep(SIZE_MAX, [](const Epochs& epochs) {
      constexpr Epoch kFirstOfClusters{.view_version = 1};
      return epochs.highest >= kFirstOfClusters || !epochs.heard.IsZero();
    });
  }
}

EpochGuard::Epochs EpochGuard::Find(const GrainKey& key) const {
  Shard& shard = ShardOf(key);
  const ShortLock::Holder lock(shard.mutex);
  const Slot* const found = shard.Find(key);
  return found == nullptr ? Epochs{} : shard.entries[found->entry].epochs;
}

}  // namespace quern::internal
