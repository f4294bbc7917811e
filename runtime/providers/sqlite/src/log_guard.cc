#include "log_guard.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "file_lock.h"

namespace quern::internal {
namespace {

struct Bytes {
  off_t first;
  off_t count;
};

// All versions of SQLite lock the same bytes, because they may share a file: SHARED_FIRST and
// SHARED_SIZE in src/os.h, and UNIX_SHM_DMS in src/os_unix.c.
constexpr Bytes kDatabaseInUse = {0x4000'0002, 510};
constexpr Bytes kIndexInUse = {128, 1};

void Lock(const OwnFile& file, short type, Bytes bytes) {
  struct flock lock{};
  lock.l_type = type;
  lock.l_whence = SEEK_SET;
  lock.l_start = bytes.first;
  lock.l_len = bytes.count;
  fcntl(file.fd(), F_OFD_SETLK, &lock);
}

bool HasMoved(const OwnFile& file, const std::string& path) {
  struct stat opened{};
  struct stat named{};
  if (fstat(file.fd(), &opened) != 0) return false;
  return stat(path.c_str(), &named) != 0 || named.st_ino != opened.st_ino;
}

}  // namespace

LogGuard::LogGuard(const std::string& path)
    : log_path_(path + "-wal"),
      index_path_(path + "-shm"),
      database_(path),
      index_(index_path_),
      log_(log_path_) {
  Lock(database_, F_RDLCK, kDatabaseInUse);
  Lock(index_, F_RDLCK, kIndexInUse);
}

Status LogGuard::status() const {
  for (const OwnFile* file : {&database_, &index_, &log_}) {
    if (file->fd() < 0) return CannotWrite(log_path_, -file->fd());
  }
  return absl::OkStatus();
}

std::string LogGuard::MovedFile() const {
  if (HasMoved(log_, log_path_)) return log_path_;
  return HasMoved(index_, index_path_) ? index_path_ : "";
}

void LogGuard::AllowClose() {
  Lock(database_, F_UNLCK, kDatabaseInUse);
  // Recent versions of SQLite take this lock for that of another process, and then keep the log.
  Lock(index_, F_UNLCK, kIndexInUse);
}

}  // namespace quern::internal
