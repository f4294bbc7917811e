// Protects the write-ahead log of an open database from other programs.
//
// SQLite shows that a file is in use by two POSIX locks, and a process loses those when it closes any
// descriptor of the file, for example after it has copied the data folder
// (https://www.sqlite.org/howtocorrupt.html, 2.2). The next reader then takes itself for the only user:
// it truncates the -shm file, which this process has mapped, and at its end deletes the -wal file. The
// guard holds the same two locks as open file description locks, which no other close() releases
// (fcntl(2)).
//
// Destroy it after the connection: closing its descriptors releases SQLite's own locks.
//
// Not thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_LOG_GUARD_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_LOG_GUARD_H_

#include <string>

#include "own_file.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class LogGuard {
 public:
  // A connection must have read the database at `path` in WAL mode. On a file system without such
  // locks, the guard holds none.
  explicit LogGuard(const std::string& path);

  // Returns why a file could not be opened, with the codes of CannotWrite().
  Status status() const;

  // Returns the path of the log or of its index if it no longer leads to the file that SQLite writes
  // to, or else "".
  std::string MovedFile() const;

  // Lets the connection take the exclusive lock with which it empties and deletes the log at its end.
  void AllowClose();

 private:
  const std::string log_path_;
  const std::string index_path_;
  const OwnFile database_;
  const OwnFile index_;
  const OwnFile log_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_LOG_GUARD_H_
