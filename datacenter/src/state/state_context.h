// The stores and the surroundings that the parts of one HomeStateStore share. Thread-safe.

#ifndef QUERN_DATACENTER_SRC_STATE_STATE_CONTEXT_H_
#define QUERN_DATACENTER_SRC_STATE_STATE_CONTEXT_H_

#include <memory>

#include "quern/cluster/control_plane_state_store.h"
#include "quern/datacenter/global_plane_health.h"
#include "quern/datacenter/home_state_store.h"
#include "quern/support/scoped_executor.h"

namespace quern::datacenter {

struct StateContext {
  // `options.global` is not null.
  StateContext(Executor& inner, const HomeStateStoreOptions& given)
      : options(given),
        executor(std::make_shared<support::ScopedExecutor>(inner)),
        global(*options.global, inner, GlobalOptions(/*for_copies=*/false)),
        copies(*options.global, inner, GlobalOptions(/*for_copies=*/true)) {}

  cluster::ControlPlaneStateStoreOptions GlobalOptions(bool for_copies) const {
    return {.cluster = options.cluster,
            .writer = options.writer,
            .clock = options.clock,
            .random = options.random,
            .claims_max = kGlobalStateClaimsMax,
            .guard = options.global_guard,
            .replaces_lost_records = for_copies};
  }

  Time Now() const { return options.clock->Now(); }

  const HomeStateStoreOptions& options;
  const std::shared_ptr<support::ScopedExecutor>
      executor;  // shared with callbacks of other threads
  cluster::ControlPlaneStateStore global;
  // The same records, for the mirror. Its copies neither take the turns of activations nor count as
  // their refused writes.
  cluster::ControlPlaneStateStore copies;
  std::shared_ptr<const GlobalPlaneHealth> health;  // null, or set before the first claim
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_STATE_CONTEXT_H_
