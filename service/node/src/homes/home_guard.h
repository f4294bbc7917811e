// Refuses the start of a node whose home rule or scopes would hide state, and writes the records by which
// other nodes and later starts notice that (docs/internals/datacenters.md). Without datacenters it does nothing.
//
//   Status status = guard.Check(global, system);
//   ..                                                   // the node joins
//   status = guard.Record();
//
// Owner only. The options, the logger and the plane must outlive it.

#ifndef QUERN_NODE_SRC_HOMES_HOME_GUARD_H_
#define QUERN_NODE_SRC_HOMES_HOME_GUARD_H_

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "homes/home_check.h"
#include "quern/datacenter/node.h"
#include "quern/runtime/logger.h"

namespace quern::internal {

// Calls datacenter::CheckGlobalStore() for a node with these options. Call it before any store is opened, so that a
// refused start changes none. Blocks the thread.
Status ConfirmGlobalStore(const ClusterNodeOptions& options, const cluster::NodeOptions& node,
                          cluster::ControlPlane& global);

class HomeGuard {
 public:
  HomeGuard(const ClusterNodeOptions& options, Logger& logger)
      : options_(options), logger_(logger) {}

  // Compares the program with the records, and writes nothing. `system` hosts the kinds. Blocks the thread.
  //   FAILED_PRECONDITION  The rule or a scope has changed. The message names the way out.
  //   UNAVAILABLE          A store has not answered.
  Status Check(cluster::ControlPlane* global, System& system);

  // Writes the records. Call it after the join, so that a start that fails for another reason leaves none.
  // Blocks the thread. Fails as Check(), which it repeats if the records have changed since.
  Status Record();

 private:
  // Runs the check, and keeps its result.
  Status Compare();
  Status Write(cluster::Table table, const std::vector<cluster::Record>& records);

  const ClusterNodeOptions& options_;
  Logger& logger_;
  cluster::ControlPlane* global_ = nullptr;
  std::optional<HomeCheck> check_;  // from Check() until Record()
  HomeCheck::Result result_;
  std::set<uint64_t>
      accepted_;  // fingerprints; a write that was interrupted leaves some of these changes
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_HOMES_HOME_GUARD_H_
