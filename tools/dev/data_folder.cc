#include "tools/dev/data_folder.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>

#include <absl/strings/str_join.h>

#include "quern/support/private_files.h"

namespace quern::tools::dev {
namespace {

// Its one line has the options that decide where the state of a grain is.
constexpr char kOptionsFile[] = "/quern-dev-options";

// The order of the datacenters counts, because programs choose homes by it.
std::string OptionsOfData(const Plan& plan) {
  std::string stores = plan.replicated ? " --replicated" : "";
  for (const Region& region : plan.regions) stores += " --region " + region.ToString();
  return "--cluster " + plan.cluster +
         (plan.datacenters.empty() ? "" : " --dcs " + absl::StrJoin(plan.datacenters, ",")) +
         (plan.postgres ? " --postgres" : "") + stores;
}

Status RefuseData(const Plan& plan, const std::string& why) {
  return absl::FailedPreconditionError("--data: " + Quoted(plan.data) + " " + why);
}

// The folder has only files of this command.
StatusOr<support::Fd> Closed(const Plan& plan, support::Fd lock) {
  const Status closed = support::MakePrivate(plan.data);
  if (!closed.ok()) return closed;
  return lock;
}

}  // namespace

StatusOr<support::Fd> OpenDataFolder(const Plan& plan) {
  const std::string cannot = "--data: cannot use the folder " + Quoted(plan.data);
  std::error_code error = support::CreatePrivateFolder(plan.data);
  if (error) return absl::ErrnoToStatus(error.value(), cannot);
  support::Fd lock(::open(plan.data.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!lock.valid()) return absl::ErrnoToStatus(errno, cannot);
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return absl::ErrnoToStatus(errno, cannot);
    return RefuseData(plan, "is in use by another \"quern dev\"");
  }

  const std::string file = plan.data + kOptionsFile;
  if (std::string made_with; std::getline(std::ifstream(file), made_with)) {
    if (made_with == OptionsOfData(plan)) return Closed(plan, std::move(lock));
    return RefuseData(plan, "was made with the options " + Quoted(made_with) +
                                ": give exactly these, or name another folder");
  }
  std::filesystem::remove(file,
                          error);  // it is empty if a start was killed while it wrote the file
  if (!std::filesystem::is_empty(plan.data, error)) {
    return RefuseData(plan, "has other files: name a new or empty folder");
  }
  if (!(std::ofstream(file) << OptionsOfData(plan) << "\n" << std::flush)) {
    return absl::ErrnoToStatus(errno, cannot);
  }
  return Closed(plan, std::move(lock));
}

}  // namespace quern::tools::dev
