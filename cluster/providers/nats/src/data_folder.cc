#include "data_folder.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include <absl/strings/ascii.h>

#include "quern/cluster/nats_server.h"
#include "quern/runtime/clock.h"
#include "quern/support/private_files.h"
#include "quern/support/watched_process.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

constexpr const char* kLockFile = "/quern.lock";
constexpr const char* kTokenFile = "/nats-server.token";
constexpr size_t kTokenFileBytesMax = 256;
constexpr off_t kRoomBytes = 1 << 20;
// Time for a killed process to end, and for its server, which the kernel kills next.
constexpr Duration kHolderPatience = 1s;
constexpr Duration kOrphanPatience = 5s;
constexpr int kLockPauseMs = 10;

Status CannotUse(const std::string& path, int error) {
  if (error == ENOSPC || error == EDQUOT) {
    return absl::ResourceExhaustedError("nats-server: no space for its data in " + path +
                                        ": free some or choose another folder");
  }
  return absl::PermissionDeniedError("nats-server: cannot write in " + path + " (" +
                                     std::strerror(error) +
                                     "): make it writable or choose another folder");
}

// Writes the id of the supervising process into the lock file.
void WriteHolder(int fd) {
  const std::string text = std::to_string(getpid()) + "\n";
  // If the disk is full, the file stays empty: the holder is then unknown, but the lock works.
  if (ftruncate(fd, 0) != 0 || pwrite(fd, text.data(), text.size(), 0) < 0) return;
}

pid_t ReadHolder(int fd) {
  char text[16] = {};
  if (pread(fd, text, sizeof text - 1, 0) <= 0) return 0;
  return static_cast<pid_t>(std::strtol(text, nullptr, 10));
}

// Returns "" for a file that is damaged, or that another user may have written.
std::string ReadOwnToken(const std::string& path) {
  const support::Fd file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  struct stat facts{};
  if (fstat(file.get(), &facts) != 0 || facts.st_uid != geteuid()) return {};
  std::string token(kTokenFileBytesMax, '\0');
  token.resize(std::max<ssize_t>(read(file.get(), token.data(), token.size()), 0));
  if (!token.ends_with('\n')) return {};
  token.pop_back();
  return std::ranges::all_of(token, absl::ascii_isalnum) ? token : "";
}

// Returns true if the file can grow and others can be created, or if that cannot be determined.
bool CanGrow(int fd) {
  struct stat before{};
  if (fd < 0 || fstat(fd, &before) != 0) return true;
  // A file system without a limit on inodes reports none at all.
  if (struct statvfs disk{}; fstatvfs(fd, &disk) == 0 && disk.f_files != 0 && disk.f_favail == 0) {
    return false;
  }
  int error = 0;
  do {
    error = posix_fallocate(fd, 0, kRoomBytes);
  } while (error == EINTR);
  // Restore the size. If that fails, the file occupies a megabyte until the next attempt.
  [[maybe_unused]] const int shrunk = ftruncate(fd, before.st_size);
  return error != ENOSPC && error != EDQUOT;
}

// Locks the file, or returns an error that names the process that keeps it locked.
Status LockFile(int fd, const std::string& path, Logger& logger) {
  const Time began = SystemClock().Now();
  while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno == EINTR) continue;
    if (errno != EWOULDBLOCK) {
      logger.Log(LogLevel::kWarn,
                 "cannot lock " + path + " (" + std::strerror(errno) +
                     "): make sure that only one nats-server uses it",
                 {});
      return absl::OkStatus();
    }
    const Duration waited = SystemClock().Now() - began;
    const pid_t holder = ReadHolder(fd);
    if (waited >= kHolderPatience && !support::WatchedProcess(holder).HasEnded()) {
      return absl::AlreadyExistsError(
          "nats-server: " + path + " is already in use by a nats-server of process " +
          std::to_string(holder) + ": stop that process or choose another folder");
    }
    if (waited >= kOrphanPatience) {
      return absl::AlreadyExistsError("nats-server: " + path +
                                      " is already in use by a nats-server that outlived its "
                                      "supervisor: end it (fuser " +
                                      path + kLockFile + " names it) or choose another folder");
    }
    poll(nullptr, 0, kLockPauseMs);
  }
  WriteHolder(fd);
  return absl::OkStatus();
}

}  // namespace

StatusOr<DataFolder> DataFolder::Lock(const std::string& path, Logger& logger) {
  if (const std::error_code error = support::CreatePrivateFolder(path))
    return CannotUse(path, error.value());
  support::Fd file = support::AboveStandardStreams(support::Fd(
      open((path + kLockFile).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, support::kPrivateFileMode)));
  if (file.get() < 0) return CannotUse(path, errno);
  if (Status locked = LockFile(file.get(), path, logger); !locked.ok()) return locked;
  if (Status closed = support::ProtectDataFolder(path); !closed.ok()) return closed;
  DataFolder folder(path, std::move(file));
  if (!folder.HasRoom()) return CannotUse(path, ENOSPC);
  return folder;
}

bool DataFolder::IsInUse(const std::string& path) {
  const support::Fd file(open((path + kLockFile).c_str(), O_RDONLY | O_CLOEXEC));
  return file.get() >= 0 && flock(file.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

void DataFolder::Unlock() {
  // A process that was forked meanwhile has inherited the descriptor, so closing ours would not
  // release the lock.
  if (lock_.get() >= 0) flock(lock_.get(), LOCK_UN);
  lock_ = support::Fd();
}

StatusOr<std::string> DataFolder::Token() const {
  const std::string path = path_ + kTokenFile;
  if (std::string kept = ReadOwnToken(path); !kept.empty()) return kept;
  StatusOr<std::string> token = NatsServer::NewToken();
  if (!token.ok()) return token;
  unlink(path.c_str());
  const support::Fd file(
      open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, support::kPrivateFileMode));
  if (!file.valid()) return CannotUse(path_, errno);
  const std::string line = *token + "\n";
  errno = ENOSPC;  // for a short write
  if (std::cmp_equal(write(file.get(), line.data(), line.size()), line.size())) return token;
  return CannotUse(path_, errno);
}

bool DataFolder::HasRoom() const { return CanGrow(lock_.get()); }

bool DataFolder::HasRoomIn(const std::string& path) {
  return CanGrow(support::Fd(open((path + kLockFile).c_str(), O_RDWR | O_CLOEXEC)).get());
}

// The server's own folder may be on another disk, and the root of a volume has a lost+found that only
// root can read.
uint64_t DataFolder::Capacity() const {
  using enum std::filesystem::directory_options;
  std::error_code error;
  const std::string store = path_ + "/jetstream";
  const bool has_store = std::filesystem::is_directory(store, error);
  const std::filesystem::space_info space =
      std::filesystem::space(has_store ? store : path_, error);
  uint64_t bytes = error ? 0 : space.available / 4 * 3;
  std::filesystem::recursive_directory_iterator files(
      store, follow_directory_symlink | skip_permission_denied, error);
  for (; !error && files != std::filesystem::recursive_directory_iterator();
       files.increment(error)) {
    std::error_code vanished;
    if (!files->is_regular_file(vanished)) continue;
    const uint64_t size = files->file_size(vanished);
    if (!vanished) bytes += size;
  }
  return bytes;
}

}  // namespace quern::cluster
