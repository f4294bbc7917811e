// A StateStore in the control plane's Table::kState: durable, shared by all nodes, fenced by epoch.
//
//   ControlPlaneStateStore store(plane, io, {.cluster = "flights", .writer = process_id_hex});
//   System system({.name = "flights", .state_store = &store});
//
// Each grain has one record, <cluster>.state.<kind>.<key>, which holds epoch, nonce, marks and data
// (GrainState); unknown fields of a newer writer survive. Every write is a compare-and-set at a
// known revision. If the answer to one is lost, the same write is repeated at the same revision,
// where it can succeed only once, and the nonce tells whether it did (unknown_write.h); only then
// does the callback run. While the store cannot be reached, an operation retries until its timeout.
// At most `claims_max` claims run at once, so that a flood of them does not delay the store's
// answers beyond every timeout; the others wait for their turn.
//
// A store may lose records: some servers delete a record when they refuse its next value for lack
// of space. A write that finds its record gone creates it again with the new state. If that fails,
// or if another activation has started without the state, the write returns DATA_LOSS. With a `guard`,
// all claims and writes fail while a loss is not accepted; without one, a lost grain starts empty. Once the
// plane knows that the store has lost acknowledged writes (ControlPlane::store_recreated), claims
// fail with FAILED_PRECONDITION, while running activations continue.
//
// Retire() deletes a record a moment later. The census names each deletion, so a stale owner that
// misses its record is refused instead (docs/internals/stores.md).
//
// Thread-safe. Callbacks run on the plane's thread or on the executor. Both must outlive the store.
// Destroying the store answers outstanding operations with CANCELLED, at the latest when the plane
// answers.

#ifndef QUERN_CLUSTER_CONTROL_PLANE_STATE_STORE_H_
#define QUERN_CLUSTER_CONTROL_PLANE_STATE_STORE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/random.h"
#include "quern/runtime/state_store.h"

namespace quern::cluster {

class StoreGuard;

struct ControlPlaneStateStoreOptions {
  std::string cluster;
  std::string writer = {};  // names the process to people who read the records
  Clock* clock = &SystemClock();
  Random* random = &SystemRandom();  // for nonces and jitter; its Next() must be thread-safe
  // The claims that run at once; at least 1. Each takes two round trips, so a distant plane needs more.
  size_t claims_max = kStateClaimsMax;
  // Watches the same plane for lost records (store_guard.h). A claim that finds no state then takes one
  // more round trip; saves take none.
  std::shared_ptr<StoreGuard> guard = nullptr;
  // True if each claim is followed by a save of the whole state, which may then replace a lost record.
  bool replaces_lost_records = false;
};

class ControlPlaneStateStore : public StateStore {
 public:
  // `executor` runs the pauses between retries.
  ControlPlaneStateStore(ControlPlane& plane, Executor& executor,
                         ControlPlaneStateStoreOptions options);
  ~ControlPlaneStateStore() override;
  ControlPlaneStateStore(const ControlPlaneStateStore&) = delete;
  ControlPlaneStateStore& operator=(const ControlPlaneStateStore&) = delete;

  // As StateStore::Claim.
  //   DATA_LOSS            The stored bytes are not a GrainState, or the guard reports a loss.
  //   FAILED_PRECONDITION  The store has lost acknowledged writes, see above.
  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override;
  // As StateStore::Save.
  //   INVALID_ARGUMENT  The state is larger than the store takes. Returned at once; the message has
  //                     both sizes.
  //   DATA_LOSS         The store has lost the record, or the guard reports a loss.
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override;
  void Clear(const StateClaim& claim, Duration timeout,
             std::function<void(StatusOr<StateClaim>)> done) override;
  // Counts the runs in a record of the kind "quern.runs".
  void BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) override;
  void Retire(const StateClaim& claim) override;
  StatusOr<std::string> CommitScopeOf(const StateClaim& claim) override;
  void SaveAll(std::vector<StateWrite> writes, Duration timeout,
               std::function<void(StatusOr<std::vector<StateClaim>>)> done) override;

  uint64_t refused_writes() const override;

  // The implementation, shared with outstanding operations.
  struct Core;

 private:
  const std::shared_ptr<Core> core_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_CONTROL_PLANE_STATE_STORE_H_
