// The state stores of a node that are no part of a control plane: the databases that its options name, its
// state file, and the stores of its program and of single kinds. It keeps their leases and their guards.
//
// For a single thread. It must outlive the System, and the control planes must outlive it.

#ifndef QUERN_NODE_SRC_STATE_STORE_SEPARATE_STORES_H_
#define QUERN_NODE_SRC_STATE_STORE_SEPARATE_STORES_H_

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster_node.h"
#include "state_store/database.h"
#include "state_store/folder_note.h"
#include "state_store/region_store.h"
#include "state_store/separate_guard.h"
#include "state_store/store_choice.h"
#include "state_store/store_lease.h"

namespace quern::internal {

class SeparateStores {
 public:
  struct Plane {
    cluster::ControlPlane* connection = nullptr;  // null: the node has no such control plane
    bool is_embedded = false;
    const RegionStore* region = nullptr;  // for the global one
  };

  // The references must outlive it.
  SeparateStores(const ClusterNodeOptions& options, LostValues& lost_values, Logger& logger)
      : options_(options), lost_values_(lost_values), logger_(logger) {}
  ~SeparateStores();
  SeparateStores(const SeparateStores&) = delete;
  SeparateStores& operator=(const SeparateStores&) = delete;

  // Also refuses options that would hide state, with FAILED_PRECONDITION. Blocks the thread.
  Status Open(const Plane& own, const Plane& global);

  // Guards the store of an embedded control plane, if that is a file. Blocks the thread.
  Status AddStateFile(StateStore& store);

  // Return what grains must use in place of a store: its front, or the argument if that has no guard. Thread-safe.
  StateStore* FrontOf(StateStore* store) const;
  StateCatalog* FrontOf(StateCatalog* catalog) const;
  // Returns null without a global database.
  std::shared_ptr<cluster::StoreGuard> global_guard() const;

  // Renews the leases until `system` stops, and stops it if a store is lost. Admits the stores of its kinds.
  void Attach(System& system);
  // Notes that the node begins to serve.
  void OnJoining() { is_serving_ = true; }

  const StateDatabase& own() const { return own_; }  // without a catalog if no option names one
  const StateDatabase& global() const { return global_; }  // or that of the region

  // Returns the reason why this object has stopped the System, or OK. Thread-safe.
  Status loss() const;

 private:
  class Service;

  struct Guarded {
    std::shared_ptr<SeparateGuard> guard;  // shared with the calls of the front
    std::unique_ptr<StateStore> front;
  };

  Status OpenFor(const Plane& plane, bool is_global);
  Status ConfirmNoDatabase(const StoreChoice& choice) const;
  Status LeaseRegionOnNats(const Plane& global);
  std::string PlaceOf(bool is_global) const;
  StoreChoice ChoiceFor(const Plane& plane, bool is_global) const;
  FolderNote NoteFor(const StoreChoice& choice, bool is_global) const;
  PlaneEpochs::Options EpochsOf(const Plane& plane, bool is_global) const;
  Status AddLease(StoreLease::Options options);
  void Renew(StoreLease& lease);

  // `kind` is empty for the store of the whole program.
  Status AddProgramsStore(const std::string& kind, StateStore& store);
  StatusOr<StateStore*> AdmitKindStore(const std::string& kind, StateStore& store);
  StatusOr<std::shared_ptr<SeparateGuard>> NewGuard(StateStore& store, const std::string& name,
                                                    bool is_programs,
                                                    const StoreLease* lease = nullptr) const;
  Status AddGuard(StateStore& store, const std::shared_ptr<SeparateGuard>& guard);
  void ShowGuard(const std::shared_ptr<SeparateGuard>& guard) const;
  std::vector<std::shared_ptr<SeparateGuard>> Guards() const;
  void StopGuards() const;

  const ClusterNodeOptions& options_;
  LostValues& lost_values_;
  Logger& logger_;
  Plane own_plane_;
  Plane global_plane_;
  std::unique_ptr<FirstChoice> first_choice_;
  System* system_ = nullptr;
  std::atomic<bool> is_serving_ = false;
  // Any thread may host a kind. After Attach(), this guards leases_ and silent_planes_.
  absl::Mutex admission_;
  std::set<uint64_t> silent_planes_;
  mutable absl::Mutex mutex_;
  Status loss_ ABSL_GUARDED_BY(mutex_);
  StateDatabase own_;
  StateDatabase global_;
  std::vector<std::unique_ptr<StoreLease>> leases_;
  std::map<const StateStore*, Guarded> guarded_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_SEPARATE_STORES_H_
