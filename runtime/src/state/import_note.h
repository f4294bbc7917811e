// The record `quern.store/restoring` says that an import has begun to change a store, and has not finished. Nodes do
// not start on such a store, and a System without a node activates no grain in it. For a single thread, which all functions block.

#ifndef QUERN_RUNTIME_SRC_STATE_IMPORT_NOTE_H_
#define QUERN_RUNTIME_SRC_STATE_IMPORT_NOTE_H_

#include <optional>
#include <string>
#include <utility>

#include "quern/runtime/state_transfer.h"

namespace quern::internal {

GrainId ImportNoteId();

// Returns true for SQLite, PostgreSQL and control planes. Another catalog may ignore kinds, or change records.
bool KeepsNotes(StateCatalog& catalog);

// Returns what the note says, or nothing if the store has none.
StatusOr<std::optional<std::string>> ReadImportNote(StateCatalog& catalog, Duration timeout);

class ImportNote {
 public:
  // The references must outlive it. `digest` is that of the input.
  ImportNote(StateCatalog& to, const StateTransferOptions& options, std::string digest)
      : to_(to), options_(options), digest_(std::move(digest)) {}

  // Writes the note, unless the store keeps none, or has that of an earlier failure.
  Status Begin();

  // Removes the note if this import has finished what it describes, or has written it and changed nothing else.
  Status End(bool has_succeeded, bool has_changed);

 private:
  std::string Scope() const;
  std::string Text() const { return Scope() + " (" + digest_ + ")"; }
  Status Write(const std::optional<std::string>& text) const;

  StateCatalog& to_;
  const StateTransferOptions& options_;
  const std::string digest_;
  bool has_written_ = false;
  bool repeats_ = false;  // it covers the import whose note it has found
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_IMPORT_NOTE_H_
