#include "file_lock.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

namespace quern::internal {

namespace {

constexpr int kTries = 100;
constexpr int kPauseMs = 10;
// The first byte after those that SQLite locks (SHARED_FIRST and SHARED_SIZE in its src/os.h).
constexpr off_t kOwnerByte = 0x4000'0200;

// Returns, for example, "process 4711 on web-1". The host is included because a process id alone is
// ambiguous if several containers share a folder.
std::string Self() {
  char host[256] = {};
  gethostname(host, sizeof host - 1);
  return "process " + std::to_string(getpid()) + " on " + host;
}

std::string ReadHolder(int fd) {
  char text[300] = {};
  const ssize_t count = pread(fd, text, sizeof text - 1, 0);
  return count > 0 ? std::string(text, static_cast<size_t>(count)) : "another process";
}

}  // namespace

Status CannotWrite(const std::string& path, int error) {
  if (error == ENOSPC || error == EDQUOT) {
    return absl::ResourceExhaustedError("state store: no space left for " + path +
                                        ": free some, or name another folder");
  }
  if (error == EMFILE || error == ENFILE) {
    return absl::ResourceExhaustedError("state store: no file descriptor left for " + path +
                                        ": raise the limit (ulimit -n)");
  }
  return absl::PermissionDeniedError(
      "state store: cannot write " + path + " (" + std::strerror(error) +
      "): make it, its folder and its -wal and -shm files writable, or name another one");
}

FileLock::FileLock(std::unique_ptr<OwnFile> file) : file_(std::move(file)) {}

FileLock::FileLock(FileLock&& other) noexcept = default;
FileLock::~FileLock() = default;

StatusOr<FileLock> FileLock::Take(const std::string& path, Logger& logger) {
  FileLock lock(std::make_unique<OwnFile>(path + ".lock"));
  const int fd = lock.file_->fd();
  if (fd < 0) {
    const bool is_its_own = -fd == EACCES && access((path + ".lock").c_str(), F_OK) == 0;
    return CannotWrite(is_its_own ? path + ".lock" : path, -fd);
  }
  int tries = 0;
  while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno == EINTR) continue;
    if (errno != EWOULDBLOCK) {
      logger.Log(LogLevel::kWarn,
                 "cannot lock the state file: make sure that only one process uses it",
                 {{"file", path}, {"why", std::strerror(errno)}});
      return lock;
    }
    if (++tries == kTries) {
      return absl::AlreadyExistsError("state store: " + path + " is in use by " + ReadHolder(fd) +
                                      ": stop that process, or name another folder");
    }
    poll(nullptr, 0, kPauseMs);
  }
  const std::string self = Self();
  // If the disk is full, the file stays empty. The lock is still valid, but others cannot see which
  // process holds it.
  if (ftruncate(fd, 0) != 0 || pwrite(fd, self.data(), self.size(), 0) < 0) return lock;
  return lock;
}

// This creates a missing file, because SQLite would let all users read it. The -wal and -shm files get
// the mode of the database (findCreateFileMode in SQLite's src/os_unix.c).
Status FileLock::TakeDatabase(const std::string& path) {
  database_ = std::make_unique<OwnFile>(path);
  struct flock lock{};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  lock.l_start = kOwnerByte;
  lock.l_len = 1;
  // SQLite explains a file that cannot be opened, and Take() has warned if there are no locks.
  for (int tries = 1; fcntl(database_->fd(), F_OFD_SETLK, &lock) != 0 && errno == EAGAIN; ++tries) {
    if (tries == kTries) {
      return absl::AlreadyExistsError(
          "state store: " + path +
          " is in use by a process that has opened a hard link to it, or whose lock file was "
          "deleted: stop that process, or use a real copy");
    }
    poll(nullptr, 0, kPauseMs);
  }
  return absl::OkStatus();
}

}  // namespace quern::internal
