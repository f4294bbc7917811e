#include "release/checked_store.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>
#include <vector>

#include "control_plane/embedded_cluster.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_archive.h"

namespace quern::internal {
namespace {

constexpr Duration kCheckedReadTimeout = std::chrono::minutes(1);

// Visits the states of an export with all their rows folded into them. Its events follow, and are not read.
Status VisitWholeStates(const std::function<Status(const StateCatalog::Visitor&)>& export_all,
                        const StateCatalog::Visitor& visit) {
  std::vector<StoredRow> rows;
  const StateCatalog::Visitor join = JoinRows([&](const StoredState& part) {
    if (!part.snapshot.rows.has_value()) return visit(part);
    std::ranges::copy(part.snapshot.rows->changes, std::back_inserter(rows));
    if (IsUnfinishedImport(part.snapshot)) return absl::OkStatus();
    StatusOr<StateSnapshot> whole = FoldRows(part.snapshot, std::exchange(rows, {}));
    return whole.ok() ? visit({.id = part.id, .exists = true, .snapshot = *std::move(whole)})
                      : whole.status();
  });
  bool has_states = false;
  bool is_done = false;
  const Status read = export_all([&](const StoredState& record) {
    if (IsHistoryPart(record)) {
      is_done = has_states;
      return is_done ? absl::CancelledError("all states are read") : absl::OkStatus();
    }
    has_states = true;
    return join(record);
  });
  return is_done ? absl::OkStatus() : read;
}

}  // namespace

CheckedStore CheckedStore::Of(std::string name, StateCatalog& catalog) {
  const auto find = [&catalog](const GrainId& id) {
    return BlockFor<StoredState>(kCheckedReadTimeout,
                                 [&](auto done) { catalog.Find(id, kCheckedReadTimeout, done); });
  };
  const auto for_each = [&catalog](const std::string& kind, const StateCatalog::Visitor& visit) {
    HistoryArchive* const archive = HistoryArchive::Of(catalog.store());
    const auto* const inner = dynamic_cast<StateCatalog*>(&catalog.store());
    if (archive == nullptr || (inner != nullptr && inner != &catalog))
      return catalog.ForEach(kind, kCheckedReadTimeout, visit);
    return VisitWholeStates(
        std::bind_front(&HistoryArchive::ExportAll, archive, kind, kCheckedReadTimeout), visit);
  };
  return {std::move(name), find, for_each};
}

CheckedStore CheckedStore::Of(std::string name, cluster::ControlPlane& plane,
                              const std::string& cluster) {
  const auto find = [&plane, cluster](const GrainId& id) {
    return BlockFor<StoredState>(kCheckedReadTimeout, [&](auto done) {
      cluster::FindStoredState(plane, cluster, id, kCheckedReadTimeout, done);
    });
  };
  const auto for_each = [&plane, cluster](const std::string& kind,
                                          const StateCatalog::Visitor& visit) {
    const auto states = BlockFor<std::vector<StoredState>>(kCheckedReadTimeout, [&](auto done) {
      cluster::ListStoredStates(plane, cluster, kind, kCheckedReadTimeout, done);
    });
    Status status = states.status();
    for (size_t i = 0; status.ok() && i < states->size(); ++i) status = visit((*states)[i]);
    return status;
  };
  return {std::move(name), find, for_each};
}

CheckedStore CheckedStore::OfFile(const std::string& path) {
  const auto find = [path](const GrainId& id) -> StatusOr<StoredState> {
    StoredState found;
    const Status read = ReadStateFile(path, id.kind, [&](const StoredState& state) {
      if (state.id == id) found = state;
      return absl::OkStatus();
    });
    if (!read.ok()) return read;
    return found;
  };
  const auto for_each = [path](const std::string& kind, const StateCatalog::Visitor& visit) {
    return VisitWholeStates(std::bind_front(ReadStateFile, path, kind), visit);
  };
  return {path, find, for_each};
}

}  // namespace quern::internal
