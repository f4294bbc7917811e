// The guards of the control planes in which a node keeps grain state (quern/cluster/store_guard.h). It
// gives them the node's settings and the files of its data folder.
//
// For a single thread. The planes and their threads must outlive it.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_NODE_GUARDS_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_NODE_GUARDS_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "control_plane/census_file.h"
#include "control_plane/lost_values.h"
#include "quern/channel/internal/stream_witness.h"
#include "quern/cluster/internal/exit_proof.h"
#include "quern/cluster/store_guard.h"
#include "quern/cluster_node.h"
#include "quern/remoting/asio_io.h"

namespace quern::internal {

class NodeGuards {
 public:
  // The references must outlive it.
  NodeGuards(const ClusterNodeOptions& options, LostValues& lost_values, Logger& logger)
      : options_(options), lost_values_(lost_values), logger_(logger) {}
  // Stops the guards. Blocks the thread.
  ~NodeGuards();
  NodeGuards(const NodeGuards&) = delete;
  NodeGuards& operator=(const NodeGuards&) = delete;

  // Start the guard of the cluster's own plane, or of the global one or the region's. They fail as CensusFile::Open().
  //   INVALID_ARGUMENT     The pinned id is malformed.
  //   FAILED_PRECONDITION  The store has another one.
  StatusOr<std::shared_ptr<cluster::StoreGuard>> GuardOwn(cluster::ControlPlane& plane,
                                                          remoting::AsioIo& thread);
  StatusOr<std::shared_ptr<cluster::StoreGuard>> GuardGlobal(cluster::ControlPlane& plane,
                                                             remoting::AsioIo& thread);

  // Shows the guards in the metrics and the admin port of `system`. Call it after they have started.
  //   INVALID_ARGUMENT  An id is pinned for a plane that has no guard.
  Status Attach(System& system, cluster::ControlPlane& records);

  // From now on claims may be those of grains, and so wait for the evidence of other nodes.
  void OnJoining() { *may_serve_ = true; }

  // Starts the guard of durable queues and topics, with its notes in the `records` of Attach(). Call it once, after that.
  //   RESOURCE_EXHAUSTED  The process may not start a thread.
  StatusOr<std::shared_ptr<durable::StreamWitness>> GuardStreams();

 private:
  struct Guarded {
    remoting::AsioIo* thread = nullptr;
    std::unique_ptr<CensusFile> file;            // null without a data folder
    std::shared_ptr<cluster::StoreGuard> guard;  // shared with the state store
  };

  // `place` tells the stores apart whose nodes may share a data folder.
  StatusOr<std::shared_ptr<cluster::StoreGuard>> Start(cluster::ControlPlane& plane,
                                                       remoting::AsioIo& thread,
                                                       const std::string& name,
                                                       const std::string& place);
  Status CheckPinnedId(cluster::ControlPlane& plane, const std::string& name, uint64_t id) const;
  std::string PinnedId(const std::string& name) const;
  cluster::WitnessOptions Witness();

  const ClusterNodeOptions& options_;
  LostValues& lost_values_;
  Logger& logger_;
  System* system_ = nullptr;
  cluster::ControlPlane* records_ = nullptr;
  std::unique_ptr<remoting::AsioIo> stream_thread_;
  std::optional<cluster::internal::ExitProof> exit_proof_;  // from the first guard on
  // The guards share it, and may outlive this object.
  const std::shared_ptr<std::atomic<bool>> may_serve_ = std::make_shared<std::atomic<bool>>(false);
  std::vector<Guarded> guarded_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_NODE_GUARDS_H_
