#include "state/import_note.h"

#include "quern/runtime/internal/restore_target.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/memory_state_catalog.h"
#include "state/audit_calls.h"

namespace quern::internal {
namespace {

// The notes of `quern restore` begin with a number. That command has also deleted what an import does not write.
constexpr char kImportNoteStart[] = "an import of ";

// The catalog of global grains changes records, but passes this one on.
bool KeepsImportNote(StateCatalog& catalog) {
  const bool is_front = dynamic_cast<StateCatalog*>(&catalog.store()) != &catalog;
  return KeepsNotes(catalog) || (is_front && dynamic_cast<RestoreTarget*>(&catalog) != nullptr);
}

}  // namespace

GrainId ImportNoteId() { return {kStoreKind, "restoring"}; }

bool KeepsNotes(StateCatalog& catalog) {
  const auto* const target = dynamic_cast<RestoreTarget*>(&catalog);
  if (target != nullptr && target->is_control_plane()) return true;
  return dynamic_cast<StateCatalog*>(&catalog.store()) == &catalog &&
         catalog.store().row_store() != nullptr &&
         dynamic_cast<MemoryStateCatalog*>(&catalog) == nullptr;
}

StatusOr<std::optional<std::string>> ReadImportNote(StateCatalog& catalog, Duration timeout) {
  if (!KeepsImportNote(catalog)) return std::nullopt;
  const AuditCalls calls{.store = catalog.store(), .catalog = &catalog, .timeout = timeout};
  const StatusOr<StoredState> note = calls.Find(ImportNoteId());
  if (!note.ok()) return note.status();
  return note->exists ? std::optional(note->snapshot.data) : std::nullopt;
}

Status ImportNote::Begin() {
  if (!KeepsImportNote(to_)) return absl::OkStatus();
  const StatusOr<std::optional<std::string>> read = ReadImportNote(to_, options_.timeout);
  if (!read.ok()) return read.status();
  if (const std::optional<std::string>& found = *read; found.has_value()) {
    const bool covers = options_.kind.empty() ? found->starts_with(kImportNoteStart)
                                              : found->substr(0, found->rfind(" (")) == Scope();
    repeats_ = *found == Text() || (covers && options_.replace);
    return absl::OkStatus();
  }
  has_written_ = true;
  return Write(Text());
}

Status ImportNote::End(bool has_succeeded, bool has_changed) {
  const bool removes = has_succeeded ? has_written_ || repeats_ : has_written_ && !has_changed;
  return removes ? Write(std::nullopt) : absl::OkStatus();
}

std::string ImportNote::Scope() const {
  return kImportNoteStart + (options_.kind.empty() ? "all kinds" : "the kind " + options_.kind);
}

Status ImportNote::Write(const std::optional<std::string>& text) const {
  const AuditCalls calls{.store = to_.store(), .catalog = &to_, .timeout = options_.timeout};
  const StatusOr<StoredState> old = calls.Find(ImportNoteId());
  if (!old.ok()) return old.status();
  const StatusOr<ClaimedState> claimed = calls.Claim(ImportNoteId(), old->epoch);
  if (!claimed.ok()) return claimed.status();
  if (text.has_value()) return calls.Save(claimed->claim, {*text, 1, {}}).status();
  return calls
      .Await<StateClaim>([&](auto done) { calls.store.Clear(claimed->claim, calls.timeout, done); })
      .status();
}

}  // namespace quern::internal
