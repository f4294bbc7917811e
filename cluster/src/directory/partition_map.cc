#include "directory/partition_map.h"

#include <algorithm>
#include <utility>

#include <xxhash.h>

#include "quern/cluster/grain_directory.h"

namespace quern::cluster {
namespace internal {

// Rendezvous hashing (highest random weight; Thaler and Ravishankar, 1998). Each member gets a
// score for the partition, and the highest score owns it. When a member joins or leaves, only the
// partitions that it gains or loses move.
uint64_t PartitionScore(uint32_t partition, uint64_t seed, std::string_view node_id) {
  constexpr uint64_t kGolden = 0x9E3779B97F4A7C15;
  return XXH3_64bits_withSeed(node_id.data(), node_id.size(), seed + kGolden * (partition + 1));
}

PartitionMap::PartitionMap(ViewPtr view) : view_(std::move(view)) {
  owners_.resize(view_->partition_count, nullptr);
  for (uint32_t partition = 0; partition < owners_.size(); ++partition) {
    owners_[partition] = OwnerOf(partition, *view_);
  }
}

const Member* PartitionMap::Owner(uint32_t partition) const {
  return partition < owners_.size() ? owners_[partition] : nullptr;
}

// Owners place grains only on active members, so a joining member has no activations.
bool MayHost(const Member& member) { return member.state != MemberState::kJoining; }

MemberState ServingState(const View& view) {
  const bool any_active = std::ranges::any_of(
      view.members, [](const Member& member) { return member.state == MemberState::kActive; });
  return any_active ? MemberState::kActive : MemberState::kLeaving;
}

bool TakesGrains(const View& view, const Member& member, std::string_view kind) {
  if (member.state == MemberState::kActive) return true;
  const MemberState serving = ServingState(view);
  if (!member.departs()) return member.state == serving;
  return std::ranges::none_of(view.members, [&](const Member& other) {
    return other.state == serving && !other.departs() && other.Hosts(kind);
  });
}

}  // namespace internal

uint32_t PartitionOf(const GrainId& id, const View& view) {
  return static_cast<uint32_t>(StableHash(id, view.hash_seed) % view.partition_count);
}

const Member* OwnerOf(uint32_t partition, const View& view) {
  const Member* owner = nullptr;
  uint64_t best = 0;
  const MemberState serving = internal::ServingState(view);
  for (const Member& member : view.members) {
    if (member.state != serving) continue;
    const uint64_t score = internal::PartitionScore(partition, view.hash_seed, member.node_id);
    const bool wins = owner == nullptr || score > best ||
                      (score == best && member.process_id > owner->process_id);
    if (!wins) continue;
    owner = &member;
    best = score;
  }
  return owner;
}

}  // namespace quern::cluster
