// Lists, deletes, exports and imports the state of grains, also between different stores
// (docs/use/state-stores.md).
//
//   std::ofstream out(path, std::ios::binary);
//   quern::StatusOr<size_t> exported = quern::ExportStates(sqlite, out);
//   std::ifstream in(path, std::ios::binary);
//   quern::StatusOr<quern::ImportedStates> imported = quern::ImportStates(in, etcd);
//
// A state travels with its schema version and its marks. Its epoch stays behind, because each
// cluster numbers its own. Deleting or replacing a state fences the grain's activation, as another
// owner would: it keeps its value until its next save, which fails and ends it.
//
// Stored replies, outboxes and maps travel with their state. If they have more than 4 MiB, the target must keep rows.
//
// JSON, events and the offsets of projections travel too (docs/use/history.md). A kind with events is
// imported as a whole: with `replace`, its other states in the target are deleted. Run no grain of it then.
//
// Thread-safe. All functions block the thread, and also fail with the codes of the stores.

#ifndef QUERN_RUNTIME_STATE_TRANSFER_H_
#define QUERN_RUNTIME_STATE_TRANSFER_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <string>
#include <vector>

#include "quern/runtime/state_catalog.h"

namespace quern {

class System;

struct StateTransferOptions {
  std::string kind = {};                        // empty: all kinds
  bool replace = false;                         // imports also replace states that exist
  Duration timeout = std::chrono::seconds(60);  // of each read or write
  bool allow_empty = false;  // a source without states, or without any of `kind`, is no error
  // An export may mix moments, and so have half of a transaction, if its source changes meanwhile.
  bool allow_inconsistent = false;
};

struct StateSummary {
  GrainId id;
  size_t bytes = 0;  // with its rows, unless those have more than 4 MiB
  uint32_t schema_version = 0;
};

struct ImportedStates {
  size_t written = 0;
  size_t kept = 0;  // the target had a state for the grain already
};

// Returns the states that exist, in the order of their ids.
StatusOr<std::vector<StateSummary>> ListStates(StateCatalog& catalog,
                                               const StateTransferOptions& options = {});

// Deletes a state. Stale owners stay fenced.
//   NOT_FOUND  The grain has no state.
//   ABORTED    The grain was activated meanwhile; try again.
Status DeleteState(StateCatalog& catalog, const GrainId& id,
                   const StateTransferOptions& options = {});

// Lets each grain of `options.kind` record the names of its fields, if its state was saved without
// them, and returns how many have. Call it before a release that inserts, removes or reorders fields
// (docs/use/codec.md). It activates the grains, and disturbs none that runs. It can be repeated.
//   INVALID_ARGUMENT  The options name no kind.
StatusOr<size_t> AddLayouts(System& system, StateCatalog& catalog,
                            const StateTransferOptions& options);
// The same for the given grains, whose store may have no catalog.
StatusOr<size_t> AddLayouts(System& system, const std::vector<GrainId>& grains, Duration timeout);

// Writes the states to `out`, flushes it, and returns their number.
//   NOT_FOUND            The store or the kind has no state and looks unused, as with a mistyped name.
//   DATA_LOSS            The store has a loss that is not accepted.
//   FAILED_PRECONDITION  An import into the store has not finished.
//   ABORTED              The store has no snapshots, and a state has changed during the export.
//   UNAVAILABLE          `out` has failed.
StatusOr<size_t> ExportStates(StateCatalog& from, std::ostream& out,
                              const StateTransferOptions& options = {});

// Saves the states of an export, after it has read and checked all of it. If a write fails, run it again: until
// then, nodes do not start on the target. A large input that cannot seek is copied to a file in TMPDIR.
//   NOT_FOUND            `in` has no state of `kind`.
//   INVALID_ARGUMENT     `in` is not an export, or a state is too large for the target.
//   DATA_LOSS            `in` is damaged or incomplete. Nothing is written.
//   FAILED_PRECONDITION  The target keeps no events, JSON or rows; or it has states of a kind with events,
//                        and `replace` is not set.
StatusOr<ImportedStates> ImportStates(std::istream& in, StateCatalog& to,
                                      const StateTransferOptions& options = {});

// Exports to such a file, and imports that. So nothing is written if the source fails.
StatusOr<ImportedStates> CopyStates(StateCatalog& from, StateCatalog& to,
                                    const StateTransferOptions& options = {});

}  // namespace quern

#endif  // QUERN_RUNTIME_STATE_TRANSFER_H_
