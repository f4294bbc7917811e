// How catalogs, exports and imports carry the rows of a record (row_store.h). Small rows are folded into
// the record, which every store can then hold. Larger ones precede their record in an export, as parts.
//
// Users never include this header. The functions call their arguments on this thread.

#ifndef QUERN_RUNTIME_INTERNAL_ROW_ARCHIVE_H_
#define QUERN_RUNTIME_INTERNAL_ROW_ARCHIVE_H_

#include <cstddef>
#include <functional>
#include <string_view>

#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {

// The rows of one grain are folded if their BytesOfRow() add up to at most this size.
inline constexpr size_t kFoldedRowBytesMax = 4 << 20;
inline constexpr size_t kBytesPerRow = 32;  // beside its key and data
// An import writes about so many bytes of one grain's rows in a commit.
inline constexpr size_t kImportedRowBytes = 16 << 20;

// The kind of a part with some rows of the next state. Its key is the kind of that grain.
inline constexpr std::string_view kRowsPart = "quern.store.rows";

inline size_t BytesOfRow(const StoredRow& row) {
  return kBytesPerRow + row.key.size() + (row.data.has_value() ? row.data->size() : 0);
}

// Passes each row of one revision of a grain to its argument, in any order, until that returns false.
using RowSource = std::function<Status(const std::function<bool(StoredRow)>&)>;

// Gives `state` the form that Find() and ForEach() return. It calls `rows` only if the record has any, and
// fails only if that does. A damaged record stays as it is, so that it can be deleted or replaced.
Status FoldSmallRows(StoredState& state, const RowSource& rows);

// Returns the record for a query: its value has all entries of its Marks. `read` gives rows of the same revision.
//   DATA_LOSS  Rows are missing.
StatusOr<StateSnapshot> FoldSenders(StateSnapshot snapshot,
                                    const std::function<StatusOr<RowPage>(const RowRange&)>& read);

// Visits the records that ExportAll() gives for one state. It calls `rows` at most once.
//   DATA_LOSS  Rows are missing.
Status ExportWithRows(StoredState state, const RowSource& rows, const StateCatalog::Visitor& visit);

// Returns a visitor of exported records that passes them to `save`, with the parts of rows turned into
// StateSnapshot::rows. A grain with many rows becomes several saves, which must be written in order. All
// but the last one have a record that no grain loads.
StateCatalog::Visitor JoinRows(StateCatalog::Visitor save);

// Returns such a record, for a grain whose state is about to be imported.
StateSnapshot UnfinishedImport();
// Returns true for that record.
bool IsUnfinishedImport(const StateSnapshot& snapshot);
// Returns true if the save follows such a record.
inline bool ContinuesImport(const StateSnapshot& snapshot) {
  return snapshot.rows.has_value() && snapshot.rows->sweeps.empty();
}

// Completes a save from JoinRows() for its target: one that keeps rows gets the wake-up.
//   FAILED_PRECONDITION  The save has rows, and the target keeps none.
Status PrepareImport(const GrainId& id, bool keeps_rows, StateSnapshot& snapshot);

// Returns that error.
Status CannotImportRows(const GrainId& id);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_ROW_ARCHIVE_H_
