#include "tools/backup/noted_loss.h"

#include "control_plane/census.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/internal/store_audit.h"
#include "quern/runtime/memory_state_catalog.h"
#include "state/audit_calls.h"
#include "tools/backup/plane_store.h"

namespace quern::tools {
namespace {

StatusOr<std::string> LossInCensus(PlaneStore& plane) {
  if (plane.unreadable() > 0)
    return "its server cannot read " + std::to_string(plane.unreadable()) + " of its records";
  const StatusOr<cluster::Record> record =
      plane.Get(cluster::Table::kControl, cluster::internal::CensusKey(plane.owner().cluster));
  if (absl::IsNotFound(record.status())) return std::string();  // older nodes keep no census
  if (!record.ok()) return record.status();
  cluster::v1::StateCensus census;
  if (!census.ParseFromString(record->value)) return std::string("its census is corrupt");
  return census.loss();
}

// An audit writes, so it runs on a copy in memory. It also knows whether a restore has ended the loss.
StatusOr<std::string> LossInNotes(const std::vector<StoredState>& notes) {
  MemoryStateCatalog copy;
  const quern::internal::AuditCalls calls{.store = copy.store(), .timeout = kStoreCallTimeout};
  for (const StoredState& note : notes) {
    const StatusOr<ClaimedState> claimed = calls.Claim(note.id, Epoch());
    if (!claimed.ok()) return claimed.status();
    if (const auto saved = calls.Save(claimed->claim, note.snapshot); !saved.ok())
      return saved.status();
  }
  quern::internal::StoreAudit audit(copy.store(), &copy);
  if (const auto audited = audit.Run({}); !audited.ok()) return audited.status();
  return audit.loss();
}

}  // namespace

void NotedLoss::Add(const StoredState& record) {
  if (record.id.kind != quern::internal::kStoreKind) return;
  if (record.id.key == quern::internal::kImpossibleKeyPrefix + std::string("identity") ||
      record.id.key == quern::internal::kStoreRestoredKey) {
    notes_.push_back(record);
  }
}

StatusOr<std::string> NotedLoss::Read() const {
  return store_.plane() != nullptr ? LossInCensus(*store_.plane()) : LossInNotes(notes_);
}

}  // namespace quern::tools
