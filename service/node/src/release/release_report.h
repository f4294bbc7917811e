// A ReleaseReport lists what the stores of a node would refuse of this program (docs/operate/releases.md). It changes
// nothing, and may run beside the nodes of the present release.
//
// For a single thread, which all methods block.

#ifndef QUERN_NODE_SRC_RELEASE_RELEASE_REPORT_H_
#define QUERN_NODE_SRC_RELEASE_RELEASE_REPORT_H_

#include <cstddef>
#include <map>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "control_plane/control_plane_source.h"
#include "quern/cluster_node.h"
#include "quern/runtime/memory_state_catalog.h"
#include "release/checked_store.h"

namespace quern::internal {

class ReleaseReport {
 public:
  struct Plane {
    ControlPlaneUrl url;
    ControlPlaneSource::Options options;
  };

  struct Verdict {
    bool refuses = false;  // stored data, or what the running release may still write
    bool is_incomplete = false;
  };

  // The references must outlive this object.
  ReleaseReport(const ClusterNodeOptions& options, Logger& logger, std::ostream& out)
      : options_(options), logger_(logger), out_(out) {}

  // Writes the report. `global` counts only in a datacenter.
  //   NOT_FOUND  The options name no store that exists.
  StatusOr<Verdict> Write(const Plane& own, const Plane& global);

 private:
  // Returns null if the cluster has never used it.
  StatusOr<cluster::ControlPlane*> Visit(const Plane& plane);
  Status AddStore(const std::string& database, const Plane& plane);
  void AddProgramsStore(std::vector<CheckedStore>& stores, const std::string& name,
                        StateStore& store);
  Status HostKinds();
  Status CompareMessageTypes();
  Status CheckKind(const std::string& kind, const CheckedStore& store);
  Status CheckWaitingMessages(const Plane& own);
  void Refuse(const std::string& text);
  void Skip(const std::string& text);

  const ClusterNodeOptions& options_;
  Logger& logger_;
  std::ostream& out_;
  std::vector<std::unique_ptr<ControlPlaneSource>> sources_;
  std::vector<std::unique_ptr<cluster::ControlPlane>> planes_;
  std::vector<std::unique_ptr<StateCatalog>> databases_;
  std::vector<CheckedStore> stores_;
  std::map<std::string, std::vector<CheckedStore>> stores_of_kinds_;  // that have one of their own
  MemoryStateCatalog memory_;  // takes the place of all stores in system_
  std::unique_ptr<System> system_;
  Verdict verdict_;
};

// Prints the report, and ends the process with 0, with 1 after a refusal, or with 2 if some data cannot be checked.
[[noreturn]] void ExitWithReport(const ClusterNodeOptions& options, Logger& logger,
                                 const ReleaseReport::Plane& own,
                                 const ReleaseReport::Plane& global);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_RELEASE_RELEASE_REPORT_H_
