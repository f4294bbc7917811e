// The searches for damaged records, one for each RecordRepair (quern/cluster/internal/record_classes.h).
// A search changes nothing. Its arguments must outlive the Damage that it finds.
//
// For a single thread, which each call blocks.

#ifndef QUERN_TOOLS_REPAIR_DAMAGE_H_
#define QUERN_TOOLS_REPAIR_DAMAGE_H_

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/store_incarnation.h"
#include "tools/backup/store.h"

namespace quern::tools {

// A damaged record.
struct Damage {
  std::string name;
  std::string_view what;  // RecordClass::what
  std::string bytes;
  std::string effect;  // of the repair, as a sentence
  // Replaces the record, and fails if that has changed since the search.
  std::function<Status()> repair;
};

// The control plane of a cluster.
struct ExaminedPlane {
  cluster::ControlPlane& plane;
  std::string cluster;
  cluster::StoreIdentity identity;  // id 0: no node has joined, as in a global control plane
  Duration lease{};
  bool silent_members_are_gone = false;
};

Status FindDamagedView(const ExaminedPlane& in, std::vector<Damage>& found);
Status FindDamagedLocks(const ExaminedPlane& in, std::vector<Damage>& found);
// `plane` is null unless it holds the states of the catalog.
Status FindDamagedSchedules(StateCatalog& catalog, cluster::ControlPlane* plane,
                            const std::string& cluster_name, std::vector<Damage>& found);

inline StatusOr<std::vector<cluster::Record>> RecordsUnder(cluster::ControlPlane& plane,
                                                           cluster::Table table,
                                                           const std::string& prefix) {
  return quern::internal::BlockFor<std::vector<cluster::Record>>(
      kStoreCallTimeout, [&](auto done) { plane.List(table, prefix, kStoreCallTimeout, done); });
}

}  // namespace quern::tools

#endif  // QUERN_TOOLS_REPAIR_DAMAGE_H_
