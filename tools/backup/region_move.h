// `quern migrate --into-region`: moves the global grains of some datacenters to a store of their region
// (docs/internals/datacenters.md). Blocks the thread, and prints progress.

#ifndef QUERN_TOOLS_BACKUP_REGION_MOVE_H_
#define QUERN_TOOLS_BACKUP_REGION_MOVE_H_

#include <string>

#include "tools/backup/home_patterns.h"
#include "tools/backup/transfer.h"
#include "tools/region_argument.h"

namespace quern::tools {

struct RegionMove {
  Region region;
  HomePatterns patterns = {};
  std::string home_version = {};  // empty: it stays as it is
};

// Returns a sentence about what has moved. `from` is the global store. Each error says whether something has changed.
//   FAILED_PRECONDITION  Nodes run, or the move would lose, hide or repeat something.
//   other codes          Those of the stores.
StatusOr<std::string> MoveIntoRegion(const ClusterData& from, const ClusterData& to,
                                     const RegionMove& move, const RestoreOptions& options);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_REGION_MOVE_H_
