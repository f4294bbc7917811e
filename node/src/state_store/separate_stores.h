// The state stores of a node that are no part of a control plane: the databases that its options name, or
// the store of its program. It opens them, and keeps their leases.
//
// For a single thread. It must outlive the System, and the control planes must outlive it.

#ifndef QUERN_NODE_SRC_STATE_STORE_SEPARATE_STORES_H_
#define QUERN_NODE_SRC_STATE_STORE_SEPARATE_STORES_H_

#include <memory>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster_node.h"
#include "state_store/database.h"
#include "state_store/store_choice.h"
#include "state_store/store_lease.h"

namespace quern::internal {

class SeparateStores {
 public:
  struct Plane {
    cluster::ControlPlane* connection = nullptr;  // null: the node has no such control plane
    bool is_embedded = false;
  };

  // The references must outlive it.
  SeparateStores(const ClusterNodeOptions& options, Logger& logger)
      : options_(options), logger_(logger) {}

  // Also refuses options that would hide state, with FAILED_PRECONDITION. `accepts_loss` is an operator's
  // decision to start without it. Blocks the thread.
  Status Open(const Plane& own, const Plane& global, bool accepts_loss);

  // Renews the leases until `system` stops, and stops it if a store is lost.
  void Attach(System& system);

  const StateDatabase& own() const { return own_; }  // without a catalog if no option names one
  const StateDatabase& global() const { return global_; }

  // Returns the reason why this object has stopped the System, or OK. Thread-safe.
  Status loss() const;

 private:
  class Service;

  Status OpenFor(const Plane& plane, bool is_global, bool accepts_loss);
  StoreChoice ChoiceFor(const Plane& plane, bool is_global) const;
  PlaneEpochs::Options EpochsOf(const Plane& plane, bool is_global) const;
  Status AddLease(StoreLease::Options options);

  const ClusterNodeOptions& options_;
  Logger& logger_;
  mutable absl::Mutex mutex_;
  Status loss_ ABSL_GUARDED_BY(mutex_);
  StateDatabase own_;
  StateDatabase global_;
  std::vector<std::unique_ptr<StoreLease>> leases_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_SEPARATE_STORES_H_
