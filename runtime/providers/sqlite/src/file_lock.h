// A lock that keeps other processes, and other users in this process, from using a file. It is a
// flock() on a separate file next to it, so that it does not interfere with SQLite's own locks. The
// kernel releases it when the process has ended.
//
// Not thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_FILE_LOCK_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_FILE_LOCK_H_

#include <memory>
#include <string>

#include "own_file.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class FileLock {
 public:
  // Locks `path`.lock. If the file system does not support locks, logs a warning and succeeds.
  // Retries for a second before it fails, because a process that was just asked to end needs a
  // moment.
  //   ALREADY_EXISTS      the file is locked; the message names the process
  //   RESOURCE_EXHAUSTED  the disk is full
  //   PERMISSION_DENIED   the lock file cannot be created
  static StatusOr<FileLock> Take(const std::string& path, Logger& logger);

  // Also locks the database itself, created if missing. That excludes a process which has another lock
  // file, because of a hard link or because the first was deleted. Call it once.
  //   ALREADY_EXISTS  the database is locked
  Status TakeDatabase(const std::string& path);

  FileLock(FileLock&& other) noexcept;
  FileLock& operator=(FileLock&&) = delete;
  ~FileLock();

 private:
  explicit FileLock(std::unique_ptr<OwnFile> file);

  std::unique_ptr<OwnFile> file_;
  std::unique_ptr<OwnFile> database_;  // is closed first
};

// Explains a failed system call on `path`: what the error means and what to do about it.
Status CannotWrite(const std::string& path, int error);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_FILE_LOCK_H_
