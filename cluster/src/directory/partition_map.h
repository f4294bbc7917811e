// The partitions of the grain directory and their owners, which every member computes from the
// view.
//
//   const PartitionMap map(view);
//   const Member* owner = map.Owner(PartitionOf(id, *view));
//
// The computation is part of the protocol: members of different versions must get the same result.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_PARTITION_MAP_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_PARTITION_MAP_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "quern/cluster/view.h"

namespace quern::cluster::internal {

// The owner of each partition in one view, computed once.
class PartitionMap {
 public:
  PartitionMap() = default;
  explicit PartitionMap(ViewPtr view);

  // Returns the owner, or nullptr if the view has no member that can own partitions.
  const Member* Owner(uint32_t partition) const;
  uint32_t size() const { return static_cast<uint32_t>(owners_.size()); }

 private:
  ViewPtr view_;
  std::vector<const Member*> owners_;
};

// Returns true for members that may have activations and therefore must report.
bool MayHost(const Member& member);

// Returns the state of the members that own partitions and get new activations: active, or leaving
// if no active member is left.
MemberState ServingState(const View& view);

// Returns true if `member` gets new activations of a kind that it hosts. The last hosts of a kind do so
// while they leave, so that their grains and actors can finish their work. A drained member does so if none is active.
bool TakesGrains(const View& view, const Member& member, std::string_view kind);

// Returns the score of a member for a partition. The member with the highest score owns it.
uint64_t PartitionScore(uint32_t partition, uint64_t seed, std::string_view node_id);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_PARTITION_MAP_H_
