// Reads or replaces all states in the file of a SqliteStateStore in one transaction, for the program
// `quern`. Users never include this header.
//
// All functions block the thread, and fail with the codes of SqliteStateStore::Open() or of the callback.

#ifndef QUERN_RUNTIME_INTERNAL_SQLITE_STATE_FILE_H_
#define QUERN_RUNTIME_INTERNAL_SQLITE_STATE_FILE_H_

#include <cstdint>
#include <functional>
#include <string>

#include "quern/runtime/state_catalog.h"

namespace quern::internal {

// Calls `visit` for the states of one moment, with their histories (history_archive.h). Another process
// may use the file meanwhile.
//   NOT_FOUND  The file is empty.
Status ReadSqliteStates(const std::string& path, const StateCatalog::Visitor& visit);
// The same for the records of one kind.
Status ReadSqliteKind(const std::string& path, const std::string& kind,
                      const StateCatalog::Visitor& visit);

// Leaves exactly the records that `source` passes to its visitor, or changes none. For the lock, the caller
// keeps a SqliteStateStore open on the file, and makes no further call to that.
Status ReplaceSqliteStates(const std::string& path,
                           const std::function<Status(const StateCatalog::Visitor&)>& source);

// Returns the last number of StateStore::BeginRun(). Another process may use the file meanwhile.
StatusOr<uint64_t> ReadSqliteRuns(const std::string& path);
// Lets those numbers continue above `last`. The caller has the lock, as above.
Status RaiseSqliteRuns(const std::string& path, uint64_t last);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SQLITE_STATE_FILE_H_
