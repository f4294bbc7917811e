// The StateStore of a node in one of several datacenters. It keeps the state of each grain where the
// next holder of the grain's home will find it (docs/internals/datacenters.md). A ClusterNode makes
// its own.
//
//   quern::datacenter::HomeStateStore store(
//       executor, {.cluster = "shop", .own = &own, .own_plane = &plane, .global = &global});
//   quern::System system({.name = "shop", .state_store = &store});
//   store.Attach(system);
//   options.homes.mirror = &store;
//
// The epoch of a claim and the kind's GrainPlacement::home_state choose the place:
//
//   no home term  the datacenter's own store
//   kGlobalStore  the global control plane
//   kMirrored     the own store, with an asynchronous copy in the global control plane
//
// Thread-safe. It starts no thread and never blocks. Destroy it after the System has stopped, on the
// executor or while that runs nothing. Operations that are under way then may never call back.

#ifndef QUERN_DATACENTER_HOME_STATE_STORE_H_
#define QUERN_DATACENTER_HOME_STATE_STORE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/store_guard.h"
#include "quern/datacenter/home_state_limits.h"
#include "quern/datacenter/homes.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/placement.h"
#include "quern/runtime/random.h"
#include "quern/runtime/state_catalog.h"

namespace quern {
class System;
}  // namespace quern

namespace quern::datacenter {

// Everything that these options point to must outlive the store.
struct HomeStateStoreOptions {
  using Listed = std::function<void(StatusOr<std::vector<StoredState>>)>;

  std::string cluster;
  std::string writer = {};    // names the process to people who read the records
  StateStore* own = nullptr;  // required; shared by the nodes of the datacenter
  // One of these two is required: the plane of `own` if that is a ControlPlaneStateStore, or a function
  // that lists the states of one kind in `own` and does not block.
  cluster::ControlPlane* own_plane = nullptr;
  std::function<void(std::string kind, Duration timeout, Listed done)> list_own = {};
  // A connection that carries no lease, because saves would delay its renewals. If it is null, all
  // state stays in `own` and does not follow a home that moves.
  cluster::ControlPlane* global = nullptr;
  // The longest time for which a mirrored save waits for its copy to begin.
  Duration mirror_every = std::chrono::milliseconds(100);
  size_t pending_max = kMirrorPendingMax;
  size_t pending_bytes_max = kMirrorPendingBytesMax;
  // Returns the choice of a kind; called on any thread. Empty: the System of Attach() knows it.
  std::function<HomeState(std::string_view kind)> home_state = {};
  Clock* clock = &SystemClock();
  Random* random = &SystemRandom();  // its Next() must be thread-safe
  Logger* logger = &NullLogger();
  // Refuses global grains and the mirror's copies after `global` has lost state (quern/cluster/store_guard.h).
  std::shared_ptr<cluster::StoreGuard> global_guard = nullptr;
  // A store that all datacenters share. It takes the place of `global`, and takes states of that size.
  StateCatalog* global_store = nullptr;
  size_t global_store_bytes_max = SIZE_MAX;
  // These name the two stores, so that transactions tell them from those of other nodes. `region` is empty
  // unless the shared store is that of a region.
  std::string datacenter = {};
  std::string region = {};
};

// The counters of one node's mirror.
struct MirrorStats {
  size_t pending = 0;  // grains whose copy waits or is under way
  size_t pending_bytes = 0;
  Duration lag = Duration::zero();  // the age of the oldest save that is not copied
  uint64_t copied = 0;
  uint64_t superseded = 0;  // copies that were dropped because a later activation had the record
  uint64_t failed = 0;      // attempts; each is repeated
};

class HomeStateStore final : public StateStore, public HomeMirror {
 public:
  // `executor` runs the mirror and the steps of claims, and must outlive the store.
  HomeStateStore(Executor& executor, HomeStateStoreOptions options);
  ~HomeStateStore() override;
  HomeStateStore(const HomeStateStore&) = delete;
  HomeStateStore& operator=(const HomeStateStore&) = delete;

  // Takes the choices of the kinds from `system`, and adds the mirror's metrics to it. Call it once,
  // before a grain is activated.
  void Attach(System& system);

  // As StateStore::Claim. The first claim with a home term takes over the state that the grain had in
  // the own store before.
  //   FAILED_PRECONDITION  The epoch has no home term, but the grain's state has moved to the global
  //                        control plane. The message says how to bring it back. Or it has one, but the
  //                        grain has events in the own store.
  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override;
  // As StateStore::Save.
  //   INVALID_ARGUMENT  The source of a mark begins with "quern.home.", or the state is too large for
  //                     one of its stores.
  //   UNAVAILABLE       The mirror was full until the timeout.
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override;
  void Clear(const StateClaim& claim, Duration timeout,
             std::function<void(StatusOr<StateClaim>)> done) override;
  void BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) override;
  // Only for grains without a home. The record of a global one hides its older copies.
  void Retire(const StateClaim& claim) override;
  StatusOr<std::string> CommitScopeOf(const StateClaim& claim) override;
  void SaveAll(std::vector<StateWrite> writes, Duration timeout,
               std::function<void(StatusOr<std::vector<StateClaim>>)> done) override;
  uint64_t refused_writes() const override;
  bool seen_by_other_processes() const override;
  // Events and JSON are in the store that has the grain's state. Mirrored kinds are refused.
  HistoryStore* history() override;
  // So are rows and wake-ups. A mirrored grain has neither, so its record is whole.
  quern::internal::RowStore* row_store() override;

  // As in HomeMirror. Each fails as soon as one of its copies does; that copy is still repeated.
  void Flush(uint64_t term, Done done) override;
  void Reconcile(uint64_t term, Done done) override;
  // Acts as Flush() for all terms. A node calls it when it stops.
  void FlushAll(Done done);
  void NoteClaimCreated(uint64_t revision) override;

  MirrorStats mirror_stats() const;

 private:
  class Impl;

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_HOME_STATE_STORE_H_
