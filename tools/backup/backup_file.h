// A BackupFile is an open file in the format of exports. A new one has no name until it is complete, so
// neither an error nor a signal leaves a part of it behind.
//
// For a single thread, which each call blocks. Errors of the system begin with the path.

#ifndef QUERN_TOOLS_BACKUP_BACKUP_FILE_H_
#define QUERN_TOOLS_BACKUP_BACKUP_FILE_H_

#include <string>
#include <utility>

#include "quern/runtime/internal/fd.h"
#include "tools/backup/store.h"

namespace quern::tools {

class BackupFile {
 public:
  // Opens a file for Read(). INVALID_ARGUMENT if it is not a regular file.
  static StatusOr<BackupFile> Open(const std::string& path);

  // Creates an empty file in the folder of `path`, which only its owner may read.
  //   FAILED_PRECONDITION  `path` exists, and is no backup.
  static StatusOr<BackupFile> Create(const std::string& path);

  // Creates one in TMPDIR or /var/tmp that is never published.
  static StatusOr<BackupFile> CreateTemporary();

  // Writes the records, and syncs the file.
  Status Write(const RecordSource& records);

  // Gives a file from Create() its name, in place of an earlier backup.
  Status Publish();

  // Calls `visit` for each record from the beginning. Fails as ImportStates(), or as `visit`.
  Status Read(const RecordVisitor& visit) const;

 private:
  BackupFile(std::string path, quern::internal::Fd fd)
      : path_(std::move(path)), fd_(std::move(fd)) {}

  std::string path_;
  quern::internal::Fd fd_;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_BACKUP_FILE_H_
