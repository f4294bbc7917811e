// NodeQuarantine gives the System of a ClusterNode its CrashRecorder, and notifies that of the node's
// joins, of evictions and of its stop. For a single thread.

#ifndef QUERN_NODE_SRC_QUARANTINE_NODE_QUARANTINE_H_
#define QUERN_NODE_SRC_QUARANTINE_NODE_QUARANTINE_H_

#include <functional>
#include <memory>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/node.h"
#include "quern/cluster_node.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {

class CrashRecorder;

class NodeQuarantine {
 public:
  // The first of the two that is not null keeps the records. Without either there is no quarantine.
  struct Stores {
    cluster::ControlPlane* plane = nullptr;
    StateCatalog* catalog = nullptr;
  };

  ~NodeQuarantine();

  // Call it before the System hosts a kind. The arguments must outlive this object. Blocks the thread.
  //   RESOURCE_EXHAUSTED  No thread is available.
  Status Start(System& system, const ClusterNodeOptions& options, const Stores& stores,
               std::function<cluster::ViewInfo()> view);

  // Blocks for a short time, until the end of this process would be noticed.
  void OnJoined();

 private:
  std::shared_ptr<CrashRecorder>
      recorder_;  // shared with the System, whose handlers may outlast this
  std::vector<EventSubscription> subscriptions_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_QUARANTINE_NODE_QUARANTINE_H_
