#include "tools/files.h"

#include <endian.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <linux/limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <vector>

#include "quern/support/fd.h"

namespace quern::tools {
namespace {

Status SystemError(const std::string& what) { return absl::ErrnoToStatus(errno, what); }

// A rename survives a power cut only once its folder is synced (fsync(2)). A folder that cannot be
// opened, or that does not support this, is no error.
Status SyncFolderOf(const std::string& target, const std::string& shown) {
  const std::filesystem::path folder = std::filesystem::path(target).parent_path() / ".";
  const support::Fd fd(open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd.valid()) return absl::OkStatus();
  const bool synced = fsync(fd.get()) == 0 || errno == EINVAL;
  return synced ? absl::OkStatus() : SystemError("sync the folder of " + shown);
}

// The access control list of a file (acl(5)), as the kernel stores it in an extended attribute.
using Acl = std::vector<posix_acl_xattr_entry>;
constexpr char kAclAttribute[] = "system.posix_acl_access";

// Returns an empty list if the file has none.
Acl AclOf(const std::string& path) {
  constexpr size_t kHeaderBytes = sizeof(posix_acl_xattr_header);
  std::string bytes(XATTR_SIZE_MAX, '\0');
  const ssize_t size = getxattr(path.c_str(), kAclAttribute, bytes.data(), bytes.size());
  if (size <= static_cast<ssize_t>(kHeaderBytes)) return {};
  Acl acl((static_cast<size_t>(size) - kHeaderBytes) / sizeof(Acl::value_type));
  std::memcpy(acl.data(), bytes.data() + kHeaderBytes, acl.size() * sizeof(Acl::value_type));
  return acl;
}

// Gives the file the named users and groups of `acl`. All others get the rights in `mode`.
Status SetAcl(int fd, const Acl& acl, mode_t mode) {
  const posix_acl_xattr_header header = {htole32(POSIX_ACL_XATTR_VERSION)};
  std::string bytes(reinterpret_cast<const char*>(&header), sizeof header);
  const auto rights = [mode](int shift) {
    return htole16(static_cast<uint16_t>(mode >> shift & 7));
  };
  for (posix_acl_xattr_entry entry : acl) {
    const int tag = le16toh(entry.e_tag);
    if (tag == ACL_USER_OBJ) entry.e_perm = rights(6);
    if (tag == ACL_GROUP_OBJ) entry.e_perm = rights(3);
    if (tag == ACL_MASK) entry.e_perm |= rights(3);
    if (tag == ACL_OTHER) entry.e_perm = rights(0);
    bytes.append(reinterpret_cast<const char*>(&entry), sizeof entry);
  }
  if (fsetxattr(fd, kAclAttribute, bytes.data(), bytes.size(), 0) == 0) return absl::OkStatus();
  return SystemError("copy its access control list");
}

// Returns the error of the rename(2) that has just failed.
Status RenameError() {
  if (errno != EBUSY) return SystemError("rename");
  return absl::FailedPreconditionError(
      "it is a mount point, which cannot be replaced: mount its folder instead, or change the "
      "original and mount it again");
}

// Writes and closes the new file. `old` and `acl` are those of the file that it replaces.
Status Fill(int fd, std::string_view text, mode_t mode, const struct stat* old, const Acl& acl) {
  Status status;
  if (old != nullptr && fchown(fd, old->st_uid, old->st_gid) != 0) {
    status = SystemError(
        "it belongs to another user or group, and only that user or root can replace it");
  }
  if (status.ok() && fchmod(fd, mode) != 0) status = SystemError("chmod");
  if (status.ok() && !acl.empty()) status = SetAcl(fd, acl, mode);
  while (status.ok() && !text.empty()) {
    const ssize_t written = write(fd, text.data(), text.size());
    if (written >= 0) {
      text.remove_prefix(static_cast<size_t>(written));
    } else if (errno != EINTR) {
      status = SystemError("write");
    }
  }
  if (status.ok() && fsync(fd) != 0) status = SystemError("fsync");
  if (close(fd) != 0 && status.ok()) status = SystemError("close");
  return status;
}

// Follows links, also one whose target does not exist yet.
std::filesystem::path TargetOf(std::filesystem::path path) {
  constexpr int kLinksMax = 40;  // as in path_resolution(7)
  std::error_code error;
  for (int i = 0; i < kLinksMax && std::filesystem::is_symlink(path, error); ++i) {
    path = path.parent_path() / std::filesystem::read_symlink(path, error);
  }
  const std::filesystem::path target = std::filesystem::weakly_canonical(path, error);
  return error ? path : target;
}

}  // namespace

FolderLock::FolderLock(const std::string& path) {
  std::filesystem::path target = TargetOf(path);
  if (!target.has_filename()) target = target.parent_path();
  const std::filesystem::path folder = target.has_parent_path() ? target.parent_path() : ".";
  fd_ = support::Fd(open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd_.valid() || flock(fd_.get(), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return;
  std::cerr << "quern: waiting for the program that has locked " << folder.string() << "\n";
  while (flock(fd_.get(), LOCK_EX) != 0 && errno == EINTR) {
  }
}

StatusOr<std::string> ReadFile(const std::string& path) {
  const support::Fd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd.valid()) return SystemError(path);
  std::string text(kFileBytesMax + 1, '\0');
  size_t size = 0;
  ssize_t bytes = 1;
  while (size < text.size() && bytes != 0) {
    bytes = read(fd.get(), text.data() + size, text.size() - size);
    if (bytes > 0) size += static_cast<size_t>(bytes);
    if (bytes < 0 && errno != EINTR) return SystemError(path);
  }
  if (size > kFileBytesMax) {
    return absl::InvalidArgumentError(path + ": is larger than 1 MiB, so it is another file");
  }
  text.resize(size);
  return text;
}

Status WriteFile(const std::string& path, std::string_view text, mode_t mode) {
  const std::string target = TargetOf(path).string();
  struct stat old = {};
  const bool replaces = stat(target.c_str(), &old) == 0;
  if (replaces && !S_ISREG(old.st_mode)) {
    return absl::InvalidArgumentError("write " + path + ": it is not a regular file");
  }

  std::string fresh = target + ".XXXXXX";
  const int fd = mkstemp(fresh.data());  // with mode 0600, so no other user can read it at any time
  if (fd < 0) return SystemError("write " + path);
  Status status = Fill(fd, text, mode, replaces ? &old : nullptr, AclOf(target));
  if (status.ok() && rename(fresh.c_str(), target.c_str()) != 0) status = RenameError();
  if (status.ok()) return SyncFolderOf(target, path);
  unlink(fresh.c_str());
  return InFile("write " + path, status);
}

Status InFile(const std::string& path, const Status& status) {
  return Status(status.code(), path + ": " + std::string(status.message()));
}

mode_t ModeOf(const std::string& path) {
  struct stat found = {};
  if (stat(path.c_str(), &found) != 0) return 0;
  mode_t mode = found.st_mode & 0777;
  // With an access control list, stat(2) shows its mask in place of the rights of the group.
  for (const posix_acl_xattr_entry& entry : AclOf(path)) {
    if (le16toh(entry.e_tag) == ACL_GROUP_OBJ) mode &= 0707u | mode_t{le16toh(entry.e_perm)} << 3;
  }
  return mode;
}

bool HasAcl(const std::string& path) { return !AclOf(path).empty(); }

}  // namespace quern::tools
