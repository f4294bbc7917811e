// A PlacementRule says where the grains of one kind may run in the present view. Every member derives
// the same one, whether or not it hosts the kind.
//
// It points into the view, and is valid until the next one.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_PLACEMENT_RULE_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_PLACEMENT_RULE_H_

#include <string>
#include <string_view>
#include <vector>

#include "directory/directory_core.h"

namespace quern::cluster::internal {

struct PlacementRule {
  PlacementRule(const DirectoryCore& core, std::string_view kind);

  // Returns the rule as a sentence.
  std::string ToString() const;

  // Returns the role in `needs`, or "".
  std::string Role() const;

  PlacementStrategy strategy = PlacementStrategy::kHash;
  const Member* chooser = nullptr;  // has the program's own strategy, which replaces the other
  std::string needs;                // as KindPlacement::needs
  std::vector<const Member*> candidates;
};

// Returns the member that rendezvous hashing gives a grain. `members` is not empty.
const Member* HostByHash(const GrainId& id, const View& view,
                         const std::vector<const Member*>& members);

// Runs the program's strategy. `members` is not empty.
//   FAILED_PRECONDITION  It has thrown, or has returned no index.
StatusOr<const Member*> HostByProgram(const GrainId& id, const GrainPlacement::Choose& choose,
                                      std::vector<const Member*> members);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_PLACEMENT_RULE_H_
