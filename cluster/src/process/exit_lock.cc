#include "process/exit_lock.h"

#include <array>
#include <cerrno>
#include <filesystem>
#include <set>
#include <string_view>
#include <system_error>
#include <utility>

#include <sys/file.h>
#include <sys/stat.h>

#include "quern/cluster/process_id.h"
#include "quern/support/private_files.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kExitLockExtension = ".alive";

// Returns the open file if no process holds its lock. The shared lock lets several nodes look at once.
support::Fd OpenIfUnlocked(const std::string& path) {
  support::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  if (!file.valid() || ::flock(file.get(), LOCK_SH | LOCK_NB) != 0) return {};
  return file;
}

}  // namespace

ExitLock::ExitLock(std::string folder, const remoting::ProcessId& self, const ProcessIdentity& own)
    : folder_(std::move(folder)),
      boot_(own.boot_id.substr(0, own.boot_id.find('/'))),
      status_(folder_.empty() ? absl::OkStatus() : Lock(self)) {}

// The stamp is written under the lock, so a file that is not locked yet proves nothing.
Status ExitLock::Lock(const remoting::ProcessId& self) {
  const std::string path = PathOf(self);
  const auto failure = [&](const std::string& why) {
    return absl::FailedPreconditionError("lock " + path + ": " + why);
  };
  if (boot_.empty()) return failure("/proc does not show the boot id");
  if (const std::error_code error = support::CreatePrivateFolder(folder_))
    return failure(error.message());
  file_ = support::AboveStandardStreams(support::Fd(
      ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, support::kPrivateFileMode)));
  if (file_.valid() && ::flock(file_.get(), LOCK_EX | LOCK_NB) == 0) {
    const std::string stamp = StampOf(file_);
    if (::write(file_.get(), stamp.data(), stamp.size()) >= 0) return absl::OkStatus();
  }
  return failure(std::generic_category().message(errno));
}

std::string ExitLock::PathOf(const remoting::ProcessId& process) const {
  return folder_ + "/" + ToHex(process) + std::string(kExitLockExtension);
}

std::string ExitLock::StampOf(const support::Fd& file) const {
  struct stat facts{};
  if (::fstat(file.get(), &facts) != 0) return "";
  return boot_ + " " + std::to_string(facts.st_dev) + " " + std::to_string(facts.st_ino) + "\n";
}

bool ExitLock::ShowsExitOf(const remoting::ProcessId& process) const {
  if (folder_.empty() || boot_.empty()) return false;
  const support::Fd file = OpenIfUnlocked(PathOf(process));
  if (!file.valid()) return false;
  std::array<char, 128> stamp{};
  const ssize_t length = ::read(file.get(), stamp.data(), stamp.size());
  return length > 0 && std::string_view(stamp.data(), static_cast<size_t>(length)) == StampOf(file);
}

bool ExitLock::IsHeldIn(const std::string& folder) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::filesystem::path& path = entry->path();
    if (path.extension() == kExitLockExtension && !OpenIfUnlocked(path).valid()) return true;
  }
  return false;
}

void ExitLock::DeleteFilesOutside(const View& view) const {
  if (folder_.empty()) return;
  std::set<std::filesystem::path> needed;
  for (const Member& member : view.members) needed.emplace(PathOf(member.process_id));
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder_, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::filesystem::path& path = entry->path();
    if (path.extension() != kExitLockExtension || needed.contains(path)) continue;
    std::error_code ignored;
    const bool is_new = entry->file_size(ignored) == 0;  // its process may be about to lock it
    if (!is_new && OpenIfUnlocked(path).valid()) std::filesystem::remove(path, ignored);
  }
}

}  // namespace quern::cluster
