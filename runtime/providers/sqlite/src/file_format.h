// The formats of a state file, and the migrations between them. A program refuses a format that it does not
// know, so a file that exists is only migrated on request.
//
// Not thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_FILE_FORMAT_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_FILE_FORMAT_H_

#include <cstdint>

#include "sqlite_database.h"

namespace quern::internal {

// The first format with rows and wake-ups.
inline constexpr int64_t kFormatWithRows = 2;

// Returns the format of the file. If `creates` is set, an empty file gets the latest one.
//   NOT_FOUND            The file is empty.
//   FAILED_PRECONDITION  It belongs to another program, or to a newer version of Quern.
StatusOr<int64_t> OpenFileFormat(SqliteDatabase& database, bool creates);

// Runs the migrations between two formats, inside a transaction of the caller.
Status MigrateFile(SqliteDatabase& database, int64_t from, int64_t to);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_FILE_FORMAT_H_
