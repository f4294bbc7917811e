#include "network/epoch_guard.h"

#include <algorithm>
#include <iterator>
#include <string>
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

Epoch EpochGuard::RaiseTo(const GrainId& id, const Epoch& epoch, bool is_heard,
                          Hold& hold) ABSL_NO_THREAD_SAFETY_ANALYSIS {
  Shard& shard = ShardOf(id);
  hold.emplace(&shard.mutex);
  if (!shard.by_use.empty()) {
    const auto& [last, known] = shard.by_use.front();
    if (known.highest == epoch && known.heard == epoch && IsSameText(last.key, id.key) &&
        IsSameText(last.kind, id.kind))
      return epoch;
  }
  const auto found = shard.by_id.find(id);
  if (found != shard.by_id.end()) {
    shard.by_use.splice(shard.by_use.begin(), shard.by_use, *found);
    Epochs& known = (*found)->second;
    known.highest = std::max(known.highest, epoch);
    if (is_heard && known.highest == epoch) known.heard = epoch;
    return known.highest;
  }
  const Epochs first{epoch, is_heard ? epoch : Epoch()};
  if (shard.by_id.size() < shard_grains_max_) {
    shard.by_use.emplace_front(id, first);
  } else {  // reuse the entry, because constant freeing and allocating would fragment the heap
    const auto silent = std::prev(shard.by_use.end());
    shard.by_id.erase(silent);
    silent->first = id;
    silent->second = first;
    shard.by_use.splice(shard.by_use.begin(), shard.by_use, silent);
  }
  shard.by_id.insert(shard.by_use.begin());
  return epoch;
}

Epoch EpochGuard::HeardAbove(const GrainId& id, const Epoch& epoch,
                             Hold& hold) ABSL_NO_THREAD_SAFETY_ANALYSIS {
  Shard& shard = ShardOf(id);
  hold.emplace(&shard.mutex);
  const auto found = shard.by_id.find(id);
  return found == shard.by_id.end() ? epoch : std::max(epoch, (*found)->second.heard);
}

bool EpochGuard::Raise(const GrainId& id, const Epoch& epoch) {
  Hold hold;
  return RaiseTo(id, epoch, /*is_heard=*/false, hold) == epoch;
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

void EpochGuard::Clear() {
  for (Shard& shard : shards_) {
    absl::MutexLock lock(&shard.mutex);
    shard.by_id.clear();
    shard.by_use.clear();
  }
}

void EpochGuard::Shrink(size_t grains) {
  for (Shard& shard : shards_) {
    absl::MutexLock lock(&shard.mutex);
    while (shard.by_use.size() > grains / kShards) {
      shard.by_id.erase(std::prev(shard.by_use.end()));
      shard.by_use.pop_back();
    }
    shard.by_id.rehash(0);
  }
}

// An entry that lay between ended grains keeps a page of memory. The former entries are freed last, or the
// copies of the next shard would take their places.
void EpochGuard::Compact() {
  constexpr Epoch kFirstOfClusters{.view_version = 1};
  std::vector<Entries> former;
  for (Shard& shard : shards_) {
    absl::MutexLock lock(&shard.mutex);
    shard.by_id.clear();
    former.emplace_back().swap(shard.by_use);
    for (const Entry& entry : former.back()) {
      if (entry.second.highest < kFirstOfClusters && entry.second.heard.IsZero()) continue;
      shard.by_id.insert(shard.by_use.insert(shard.by_use.end(), entry));
    }
  }
}

EpochGuard::Epochs EpochGuard::Find(const GrainId& id) const {
  const Shard& shard = ShardOf(id);
  absl::MutexLock lock(&shard.mutex);
  const auto found = shard.by_id.find(id);
  return found == shard.by_id.end() ? Epochs{} : (*found)->second;
}

}  // namespace quern::internal
