// The grain state of a cluster in its control plane, as a StateCatalog: for the functions of
// quern/runtime/state_transfer.h. Any process may make one, also while the cluster runs.
//
// ForEach() holds all states of the kind in memory, because a control plane lists them in one answer.
// A record that is not a state is DATA_LOSS. Thread-safe; the plane and the executor must outlive it.

#ifndef QUERN_CLUSTER_CONTROL_PLANE_STATE_CATALOG_H_
#define QUERN_CLUSTER_CONTROL_PLANE_STATE_CATALOG_H_

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/control_plane_state_store.h"
#include "quern/runtime/internal/restore_target.h"
#include "quern/runtime/state_catalog.h"

namespace quern::cluster {

// Read a cluster's states like Find() and ForEach() below. Neither blocks; `done` runs on a thread of
// the plane.
void FindStoredState(ControlPlane& plane, std::string_view cluster, const GrainId& id,
                     Duration timeout, std::function<void(StatusOr<StoredState>)> done);
void ListStoredStates(ControlPlane& plane, std::string_view cluster, std::string_view kind,
                      Duration timeout,
                      std::function<void(StatusOr<std::vector<StoredState>>)> done);

class ControlPlaneStateCatalog : public StateCatalog, public quern::internal::RestoreTarget {
 public:
  // The arguments are those of a ControlPlaneStateStore.
  ControlPlaneStateCatalog(ControlPlane& plane, Executor& executor,
                           const ControlPlaneStateStoreOptions& options)
      : plane_(plane), executor_(executor), options_(options), store_(plane, executor, options) {}

  StateStore& store() override { return store_; }
  void Find(const GrainId& id, Duration timeout,
            std::function<void(StatusOr<StoredState>)> done) override;
  Status ForEach(std::string_view kind, Duration timeout, const Visitor& visit) override;

  // Accepts a loss of the store, so that its grains start again. An import calls it.
  Status OnRestored(Duration timeout) override;
  bool is_control_plane() const override { return true; }
  StatusOr<std::string> ReadLossInCensus(Duration timeout) override;

 private:
  ControlPlane& plane_;
  Executor& executor_;
  const ControlPlaneStateStoreOptions options_;
  ControlPlaneStateStore store_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_CONTROL_PLANE_STATE_CATALOG_H_
