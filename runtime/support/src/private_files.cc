#include "quern/support/private_files.h"

#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <vector>

namespace quern::support {
namespace {

namespace fs = std::filesystem;

constexpr mode_t kRightsOfOthers = S_IRWXG | S_IRWXO;

bool IsOwnName(const std::string& name) {
  const bool is_note = name.ends_with(".census") || name.ends_with(".mark") ||
                       name.ends_with(".members") || name.ends_with(".used") ||
                       name.ends_with(".saved");
  return is_note || name.starts_with("state.db") || name.starts_with("nats-server.") ||
         name == "jetstream" || name == "quern.lock" || name == "processes";
}

std::vector<fs::path> EntriesOf(const fs::path& folder) {
  std::vector<fs::path> entries;
  std::error_code error;
  for (fs::directory_iterator at(folder, error); !error && at != fs::directory_iterator();
       at.increment(error)) {
    entries.push_back(at->path());
  }
  return entries;
}

bool TakeRights(const fs::path& path, const struct stat& facts) {
  return (facts.st_mode & kRightsOfOthers) == 0 ||
         ::chmod(path.c_str(), facts.st_mode & (ALLPERMS & ~kRightsOfOthers)) == 0 ||
         errno == ENOENT;
}

Status MakeTreePrivate(const fs::path& path, const struct stat& facts) {
  if (!S_ISDIR(facts.st_mode) && !S_ISREG(facts.st_mode)) return absl::OkStatus();
  if (!TakeRights(path, facts) && (facts.st_mode & (S_IROTH | S_IWOTH)) != 0) {
    return absl::PermissionDeniedError(
        "all users can read " + path.string() + ", and this one cannot change that (" +
        std::generic_category().message(errno) + "): run \"chmod -R o= " + path.string() +
        "\" as its owner, and make it writable for this user");
  }
  Status status;
  if (!S_ISDIR(facts.st_mode)) return status;
  for (const fs::path& entry : EntriesOf(path)) {
    if (struct stat inner{}; ::lstat(entry.c_str(), &inner) == 0)
      status.Update(MakeTreePrivate(entry, inner));
  }
  return status;
}

}  // namespace

std::error_code CreatePrivateFolder(const std::string& folder) {
  std::error_code error;
  fs::path made;
  for (const fs::path& part : fs::path(folder)) {
    made /= part;
    if (::mkdir(made.c_str(), S_IRWXU) == 0) continue;
    const int why = errno == EEXIST ? ENOTDIR : errno;
    if (!fs::is_directory(made, error)) return {why, std::generic_category()};
  }
  return {};
}

// A link may lead to another disk. One that leads to a file of another user is not followed.
Status MakePrivate(const std::string& path) {
  struct stat link{};
  struct stat facts{};
  if (::lstat(path.c_str(), &link) != 0 || ::stat(path.c_str(), &facts) != 0 ||
      (link.st_uid != facts.st_uid && link.st_uid != 0)) {
    return absl::OkStatus();
  }
  return MakeTreePrivate(path, facts);
}

Status ProtectDataFolder(const std::string& folder) {
  struct stat facts{};
  if (::stat(folder.c_str(), &facts) != 0 || !S_ISDIR(facts.st_mode)) return absl::OkStatus();
  bool is_shared = (facts.st_mode & S_ISVTX) != 0;
  Status status;
  for (const fs::path& entry : EntriesOf(folder)) {
    if (IsOwnName(entry.filename())) {
      status.Update(MakePrivate(entry));
    } else if (struct stat other{}; ::stat(entry.c_str(), &other) == 0) {
      is_shared |= (other.st_mode & kRightsOfOthers) != 0;
    }
  }
  // The root of a volume may belong to another user. The modes of the files suffice then.
  if (!is_shared) TakeRights(folder, facts);
  return status;
}

}  // namespace quern::support
