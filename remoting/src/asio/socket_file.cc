#include "quern/remoting/internal/socket_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace quern::remoting {
namespace {

constexpr mode_t kLockFileMode = 0600;

std::string LockPath(const std::string& path) { return path + ".lock"; }

Status Taken() {
  return absl::UnavailableError("another process listens there; choose another path");
}

// Returns true if `path` still leads to the open file. Its former holder may have removed it.
bool LeadsTo(const std::string& path, const Fd& file) {
  struct stat held{};
  struct stat named{};
  return ::fstat(file.get(), &held) == 0 && ::stat(path.c_str(), &named) == 0 &&
         held.st_dev == named.st_dev && held.st_ino == named.st_ino;
}

StatusOr<Fd> Lock(const std::string& path) {
  for (;;) {
    Fd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, kLockFileMode));
    if (!file.valid()) {
      return absl::UnavailableError("cannot create " + path + ": " + ErrorText(errno));
    }
    if (::flock(file.get(), LOCK_EX | LOCK_NB) != 0) {
      if (errno == EWOULDBLOCK) return Taken();
      return absl::UnavailableError("cannot lock " + path + ": " + ErrorText(errno));
    }
    if (LeadsTo(path, file)) return file;
  }
}

// Removes the socket of a process that has ended. Programs that know nothing of the lock are asked
// by a connection, which a Unix socket accepts or refuses at once.
Status RemoveStale(const Address& address) {
  const char* const path = address.host.c_str();
  struct stat found{};
  if (::lstat(path, &found) != 0) return absl::OkStatus();  // bind() reports other errors
  if (!S_ISSOCK(found.st_mode)) {
    return absl::UnavailableError("there is a file that is no socket; choose another path");
  }
  const StatusOr<SocketAddress> socket = ToSocketAddress(address);
  if (!socket.ok()) return socket.status();
  const StatusOr<Fd> fd = NewSocket(*socket);
  if (!fd.ok()) return fd.status();
  if (::connect(fd->get(), socket->get(), socket->bytes) == 0 || errno != ECONNREFUSED) {
    return Taken();
  }
  if (::unlink(path) == 0 || errno == ENOENT) return absl::OkStatus();
  return absl::UnavailableError("cannot remove the socket of a process that has ended: " +
                                ErrorText(errno));
}

}  // namespace

StatusOr<std::unique_ptr<SocketFile>> SocketFile::Take(const Address& address) {
  StatusOr<Fd> lock = Lock(LockPath(address.host));
  if (!lock.ok()) return lock.status();
  if (Status removed = RemoveStale(address); !removed.ok()) {
    ::unlink(LockPath(address.host).c_str());
    return removed;
  }
  return std::unique_ptr<SocketFile>(new SocketFile(address.host, *std::move(lock)));
}

SocketFile::~SocketFile() {
  if (!LeadsTo(LockPath(path_), lock_))
    return;  // it was deleted, and the path may have a new owner
  ::unlink(path_.c_str());
  ::unlink(LockPath(path_).c_str());
}

}  // namespace quern::remoting
