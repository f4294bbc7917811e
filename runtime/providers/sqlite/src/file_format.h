// The formats of a state file, and the migrations between them. A program refuses a format that it does not know.
//
// Not thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_FILE_FORMAT_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_FILE_FORMAT_H_

#include <cstdint>

#include "sqlite_database.h"

namespace quern::internal {

// The first format with rows and wake-ups.
inline constexpr int64_t kFormatWithRows = 2;

// Returns the format of the file. If `writes` is set, it first gives the file the latest one, in one transaction.
//   NOT_FOUND            The file is empty.
//   FAILED_PRECONDITION  It belongs to another program, or to a newer version of Quern.
StatusOr<int64_t> OpenFileFormat(SqliteDatabase& database, bool writes);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_FILE_FORMAT_H_
