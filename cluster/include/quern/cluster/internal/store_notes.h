// Reads and writes the notes that a node keeps in its state store because its control plane ends with
// its process. Users never include this header. Thread-safe. The functions block the thread, and fail as
// the store does.

#ifndef QUERN_CLUSTER_INTERNAL_STORE_NOTES_H_
#define QUERN_CLUSTER_INTERNAL_STORE_NOTES_H_

#include <string>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/internal/store_audit.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {

inline GrainId StoreNoteId(const std::string& name) {
  return {kStoreKind, kImpossibleKeyPrefix + name};
}

// A missing note is empty.
inline StatusOr<cluster::Record> ReadStoreNote(StateCatalog& catalog, const std::string& name,
                                               Duration timeout) {
  const auto found = BlockFor<StoredState>(
      timeout, [&](auto done) { catalog.Find(StoreNoteId(name), timeout, done); });
  if (!found.ok()) return found.status();
  return cluster::Record{name, found->snapshot.data};
}

// An empty value removes the note.
inline Status WriteStoreNote(StateCatalog& catalog, const std::string& name,
                             const std::string& value, Duration timeout) {
  StateStore& store = catalog.store();
  const auto claimed = BlockFor<ClaimedState>(timeout, [&](auto done) {
    store.Claim(StoreNoteId(name), Epoch{.counter = 1}, timeout, done);
  });
  if (!claimed.ok()) return claimed.status();
  const auto write = [&](auto done) {
    if (value.empty()) return store.Clear(claimed->claim, timeout, done);
    store.Save(claimed->claim, {.data = value, .schema_version = 1, .marks = {}}, timeout, done);
  };
  return BlockFor<StateClaim>(timeout, write).status();
}

}  // namespace quern::internal

#endif  // QUERN_CLUSTER_INTERNAL_STORE_NOTES_H_
