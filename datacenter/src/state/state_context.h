// The stores and the surroundings that the parts of one HomeStateStore share. Thread-safe.

#ifndef QUERN_DATACENTER_SRC_STATE_STATE_CONTEXT_H_
#define QUERN_DATACENTER_SRC_STATE_STATE_CONTEXT_H_

#include <functional>
#include <memory>
#include <utility>

#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/datacenter/global_plane_health.h"
#include "quern/datacenter/home_state_store.h"
#include "quern/runtime/internal/owed_wake_ups.h"
#include "quern/support/scoped_executor.h"

namespace quern::datacenter {

struct StateContext {
  // The options have `global` or `global_store`.
  StateContext(Executor& inner, const HomeStateStoreOptions& given)
      : options(given),
        executor(std::make_shared<support::ScopedExecutor>(inner)),
        on_plane{OnPlane(inner), OnPlane(inner)},
        global(options.global_store != nullptr ? options.global_store->store() : *on_plane[0]),
        copies(options.global_store != nullptr ? global : *on_plane[1]) {}

  std::unique_ptr<StateStore> OnPlane(Executor& inner) const {
    if (options.global_store != nullptr) return nullptr;
    return std::make_unique<cluster::ControlPlaneStateStore>(
        *options.global, inner,
        cluster::ControlPlaneStateStoreOptions{.cluster = options.cluster,
                                               .writer = options.writer,
                                               .clock = options.clock,
                                               .random = options.random,
                                               .claims_max = kGlobalStateClaimsMax,
                                               .guard = options.global_guard});
  }

  // Reads a global record, as StateCatalog::Find() does.
  void FindGlobal(const GrainId& id, Duration timeout,
                  std::function<void(StatusOr<StoredState>)> done) const {
    if (options.global_store != nullptr)
      return options.global_store->Find(id, timeout, std::move(done));
    cluster::FindStoredState(*options.global, options.cluster, id, timeout, std::move(done));
  }

  size_t GlobalBytesMax() const {
    return options.global_store != nullptr ? options.global_store_bytes_max
                                           : options.global->value_bytes_max();
  }

  Time Now() const { return options.clock->Now(); }

  const HomeStateStoreOptions& options;
  const std::shared_ptr<support::ScopedExecutor>
      executor;                                   // shared with callbacks of other threads
  const std::unique_ptr<StateStore> on_plane[2];  // null with a `global_store`
  StateStore& global;
  // The same records, for the mirror. On a control plane, its copies neither take the turns of activations nor count as
  // their refused writes.
  StateStore& copies;
  std::shared_ptr<const GlobalPlaneHealth> health;  // null, or set before the first claim
  std::shared_ptr<cluster::StoreGuard> own_guard;   // likewise
  const std::shared_ptr<quern::internal::OwedWakeUps> owed_wake_ups =
      std::make_shared<quern::internal::OwedWakeUps>();
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_STATE_CONTEXT_H_
