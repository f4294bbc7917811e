// The state of a cluster's global grains as a StateCatalog, for the functions of
// quern/runtime/state_transfer.h (docs/use/state-stores.md). Any process may make one, also while the
// datacenters run.
//
//   quern::cluster::ControlPlaneStateCatalog west(*west_plane, *io, {.cluster = "shop"});
//   quern::datacenter::GlobalStateCatalog global(*global_plane, *io, {.cluster = "shop"}, {&west});
//   quern::StatusOr<size_t> exported = quern::ExportStates(global, out);
//
// It shows a mirrored grain with its last copy. To replace or delete such a state, it needs the catalog
// of the datacenter that holds the grain's home, because the grain runs on a working copy there. Without
// any catalog, those operations fail with FAILED_PRECONDITION. Pass those of all datacenters: if only
// the holder's is missing, they return OK, and the grain keeps its state until its home moves.
//
// Thread-safe. The plane, the executor and the other catalogs must outlive it.

#ifndef QUERN_DATACENTER_GLOBAL_STATE_CATALOG_H_
#define QUERN_DATACENTER_GLOBAL_STATE_CATALOG_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/runtime/state_catalog.h"

namespace quern::datacenter {

class GlobalStateCatalog : public StateCatalog, public quern::internal::RestoreTarget {
 public:
  // `datacenters` has the catalogs of their own stores.
  GlobalStateCatalog(cluster::ControlPlane& global, Executor& executor,
                     const cluster::ControlPlaneStateStoreOptions& options,
                     std::vector<StateCatalog*> datacenters = {});
  // The same for another global store, such as PostgreSQL. `global` must outlive this object.
  explicit GlobalStateCatalog(StateCatalog& global, std::vector<StateCatalog*> datacenters = {});
  ~GlobalStateCatalog() override;
  GlobalStateCatalog(const GlobalStateCatalog&) = delete;
  GlobalStateCatalog& operator=(const GlobalStateCatalog&) = delete;

  // Returns a store for imports and deletions. A System needs a HomeStateStore instead.
  StateStore& store() override;
  void Find(const GrainId& id, Duration timeout,
            std::function<void(StatusOr<StoredState>)> done) override;
  Status ForEach(std::string_view kind, Duration timeout, const Visitor& visit) override;
  Status OnRestored(Duration timeout) override;
  StatusOr<std::string> ReadLossInCensus(Duration timeout) override;

 private:
  class Store;

  const std::unique_ptr<StateCatalog> own_records_;  // null if the caller owns them
  StateCatalog& records_;
  const std::unique_ptr<Store> store_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_GLOBAL_STATE_CATALOG_H_
