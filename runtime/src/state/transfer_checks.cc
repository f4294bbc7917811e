#include "state/transfer_checks.h"

#include <optional>

#include "quern/runtime/internal/description_place.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/restore_target.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/internal/store_audit.h"
#include "quern/runtime/memory_state_catalog.h"
#include "state/audit_calls.h"
#include "state/import_note.h"

namespace quern::internal {

StatusOr<std::string> ReadLoss(StateCatalog& catalog, Duration timeout) {
  if (auto* const target = dynamic_cast<RestoreTarget*>(&catalog)) {
    StatusOr<std::string> loss = target->ReadLossInCensus(timeout);
    if (!loss.ok() || !loss->empty() || target->is_control_plane()) return loss;
  }
  return ReadNotedLoss(catalog, timeout);
}

Status CheckSourceIsWhole(StateCatalog& from, Duration timeout) {
  if (!KeepsNotes(from) && dynamic_cast<RestoreTarget*>(&from) == nullptr) return absl::OkStatus();
  const StatusOr<std::optional<std::string>> read = ReadImportNote(from, timeout);
  if (!read.ok()) return read.status();
  if (const std::optional<std::string>& note = *read; note.has_value()) {
    if (note->starts_with("states that have moved to ")) {
      return absl::FailedPreconditionError("export states: the store has outdated " + *note +
                                           ": export those");
    }
    return absl::FailedPreconditionError(
        "export states: the store is incomplete, because a restore of " + *note +
        " has not finished: repeat that, or use quern backup --allow-inconsistent");
  }
  const StatusOr<std::string> loss = ReadLoss(from, timeout);
  if (!loss.ok() || loss->empty()) return loss.status();
  return absl::DataLossError("export states: the store has lost state (" + *loss +
                             "): accept that loss, or use quern backup --allow-inconsistent");
}

Status CheckEmptySource(StateCatalog& from, const StateTransferOptions& options) {
  const bool is_in_memory = dynamic_cast<MemoryStateCatalog*>(&from) != nullptr;
  if (options.allow_empty || (is_in_memory && options.kind.empty())) return absl::OkStatus();
  if (!options.kind.empty()) {
    const AuditCalls calls{.store = from.store(), .catalog = &from, .timeout = options.timeout};
    const StatusOr<StoredState> description = calls.Find(DescriptionId(options.kind));
    if (!description.ok() || description->exists) return description.status();
  }
  return absl::NotFoundError("export states: the store has no state" +
                             (options.kind.empty() ? "" : " of the kind " + options.kind) +
                             ": check its path, URL and cluster name, or set `allow_empty`");
}

Status CheckKeepsHistory(StateCatalog& to, const std::string& kind) {
  const HistoryArchive* const archive = HistoryArchive::Of(to.store());
  if (archive != nullptr) return archive->KeepsHistory();
  return absl::FailedPreconditionError("import states: the kind " + kind +
                                       " has events or JSON, which the target cannot keep: "
                                       "import into SQLite or PostgreSQL");
}

// Two feeds of one kind cannot be merged, because offsets are positions in them.
StatusOr<std::vector<GrainId>> GrainsToReplace(StateCatalog& to, const std::string& kind,
                                               const StateTransferOptions& options) {
  std::vector<GrainId> ids;
  const Status read = to.ForEach(kind, options.timeout, [&](const StoredState& state) {
    ids.push_back(state.id);
    if (options.replace) return absl::OkStatus();
    return absl::FailedPreconditionError("import states: the kind " + kind +
                                         " has events, and the target has states of it, such as " +
                                         state.id.ToString() +
                                         ": set `replace` to replace the whole kind");
  });
  if (!read.ok()) return read;
  return ids;
}

StatusOr<std::set<GrainId>> CheckImport(const ImportInput& input, StateCatalog& to,
                                        const StateTransferOptions& options) {
  std::set<std::string> kinds_with_events;
  std::set<GrainId> grains;
  const RowStore* const rows = to.store().row_store();
  const auto check = [&](const StoredState& record) -> Status {
    if (IsHistoryPart(record)) {
      if (record.id.kind == kFeedPart && !record.id.key.empty())
        kinds_with_events.insert(record.id.key);
      const Status part = PartOfRecord(record).status();
      return part.ok() ? CheckKeepsHistory(to, record.id.key) : part;
    }
    if (kinds_with_events.contains(record.id.kind)) grains.insert(record.id);
    if (record.snapshot.rows.has_value() && rows == nullptr) return CannotImportRows(record.id);
    return record.snapshot.json.empty() ? absl::OkStatus() : CheckKeepsHistory(to, record.id.kind);
  };
  Status status = input(JoinRows(check));
  for (const std::string& kind : kinds_with_events) {
    if (status.ok() && !options.replace) status = GrainsToReplace(to, kind, options).status();
  }
  if (!status.ok()) return status;
  return grains;
}

}  // namespace quern::internal
