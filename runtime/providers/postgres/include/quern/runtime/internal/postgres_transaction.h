// Changes many states in PostgreSQL in one transaction, for the program `quern`. Users never include this
// header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_POSTGRES_TRANSACTION_H_
#define QUERN_RUNTIME_INTERNAL_POSTGRES_TRANSACTION_H_

#include <functional>

#include "quern/runtime/postgres_state_store.h"

namespace quern::internal {

// Saves each state that `source` passes to its visitor, and clears those that do not exist, in that order;
// or changes nothing. Each record keeps its epoch, and its owner is fenced. The tables must exist.
// It also imports the parts of histories (history_archive.h).
// `timeout` is that of each statement. Blocks the thread. Fails as `source` does, or with:
//   UNAVAILABLE          The connection has failed before the commit.
//   FAILED_PRECONDITION  The server has refused a statement.
//   ABORTED              A node has claimed one of the records meanwhile.
//   DEADLINE_EXCEEDED    The outcome of the commit is unknown.
Status WritePostgresStates(const PostgresStateStoreOptions& options, Duration timeout,
                           const std::function<Status(const StateCatalog::Visitor&)>& source);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_POSTGRES_TRANSACTION_H_
