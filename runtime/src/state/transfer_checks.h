// The checks of an export before its first byte is written, and of an import before its first write. All functions
// only read, and block the thread. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_STATE_TRANSFER_CHECKS_H_
#define QUERN_RUNTIME_SRC_STATE_TRANSFER_CHECKS_H_

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "quern/runtime/state_transfer.h"

namespace quern::internal {

// Passes all records of an input to its argument. It can be called repeatedly.
using ImportInput = std::function<Status(const StateCatalog::Visitor&)>;

// Returns how a loss has shown that nodes have noted in the store and that is not accepted, or "".
StatusOr<std::string> ReadLoss(StateCatalog& catalog, Duration timeout);

// A copy has no notes, so nodes would take it for complete.
//   DATA_LOSS            The store has a loss that is not accepted.
//   FAILED_PRECONDITION  An import into it has not finished.
Status CheckSourceIsWhole(StateCatalog& from, Duration timeout);

// Judges a source that has shown no record.
//   NOT_FOUND  Nothing shows that a program has used the store, or the kind.
Status CheckEmptySource(StateCatalog& from, const StateTransferOptions& options);

// Returns FAILED_PRECONDITION unless the target keeps events and JSON.
Status CheckKeepsHistory(StateCatalog& to, const std::string& kind);

// Returns the grains that the import of a kind with events replaces.
//   FAILED_PRECONDITION  There are some, and `replace` is not set.
StatusOr<std::vector<GrainId>> GrainsToReplace(StateCatalog& to, const std::string& kind,
                                               const StateTransferOptions& options);

// Reads the whole input, and returns its grains whose kinds have events. Fails as the input does, or as the
// import into `to` would, as far as that shows without a write.
StatusOr<std::set<GrainId>> CheckImport(const ImportInput& input, StateCatalog& to,
                                        const StateTransferOptions& options);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_TRANSFER_CHECKS_H_
