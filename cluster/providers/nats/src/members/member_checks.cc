#include "member_checks.h"

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <memory>

#include <absl/synchronization/notification.h>

#include "../nats_dial_error.h"
#include "../nats_dialer.h"
#include "../nats_limits.h"
#include "../nats_server_info.h"
#include "quern/cluster/internal/nats_servers.h"
#include "quern/support/private_files.h"
#include "quern/support/subprocess.h"

namespace quern::cluster {
namespace {

constexpr Duration kVersionPatience = std::chrono::seconds(15);
constexpr const char* kOwnerFile = "/nats-server.member";

// Connects once, and returns the result.
Status TryToLogIn(const ListedServer& server, const NatsSecurity& security) {
  struct Attempt {
    void End(const Status& result) {
      if (ended.exchange(true)) return;
      status = result;
      known.Notify();
    }
    std::atomic<bool> ended{false};
    Status status;
    absl::Notification known;
  };
  StatusOr<support::NatsUrls> urls =
      support::NatsUrls::Parse("nats://" + server.address.HostAndPort());
  if (!urls.ok()) return urls.status();
  const auto attempt = std::make_shared<Attempt>();  // the library's threads outlive the dialer
  const NatsDialer dialer(SystemClock(), *std::move(urls), security,
                          {.connected = [attempt](const NatsLink&) { attempt->End({}); },
                           .lost = [](const std::string&) {},
                           .failed = [attempt](const Status& why) { attempt->End(why); },
                           .messages_dropped = [] {},
                           .forbidden = [](const std::string&) {}});
  attempt->known.WaitForNotification();
  return attempt->status;
}

Status CheckKeys(const ListedServer& server, const ServerInfo& info, const NatsSecurity& security) {
  const std::string what = "key_file: the server of " + server.ToString();
  if (info.tls_required != security.tls) {
    return absl::FailedPreconditionError(
        what + (security.tls ? " has no key, and this node has one" : " needs the cluster's key") +
        ": give all nodes the same file");
  }
  if (!security.tls) return absl::OkStatus();
  Status login = TryToLogIn(server, security);
  if (absl::IsPermissionDenied(login) || HasUnknownAuthority(login)) {
    return absl::PermissionDeniedError(what + " has other keys: give all nodes the same file");
  }
  if (IsForAnotherHost(login)) {
    return absl::FailedPreconditionError("members: the server of " + server.ToString() +
                                         " lists its host in another way: give all nodes the same "
                                         "list");
  }
  return login;
}

}  // namespace

// Before 2.12 a server that has lost its disk votes for any other one, also for one that lacks
// acknowledged writes (nats-server, pull request 7038, "Empty log protection").
Status CheckProgram(const std::string& program, bool allows_old_server) {
  const auto child = support::Subprocess::Start(
      {.command = {program, "--version"}, .capture = support::Subprocess::Capture::kPipe});
  if (child == nullptr) return absl::ErrnoToStatus(errno, "members: run " + program);
  child->AwaitEnd(kVersionPatience);
  std::string version = "unknown";
  for (const std::string& line : child->ReadLines()) {
    constexpr std::string_view kBegin = "nats-server: v";
    if (line.starts_with(kBegin)) version = line.substr(kBegin.size());
  }
  if (IsVersionFrom(version, 2, 12, 0)) {
    if (allows_old_server || !NatsServers::Server{"", "", version}.MayLoseWrites()) return {};
    return absl::FailedPreconditionError(
        "members: " + program + " has version " + version +
        ", which can lose acknowledged writes in a power failure: install nats-server 2.15.2 or "
        "later, or accept that with QUERN_ALLOW_OLD_NATS_SERVER=yes");
  }
  return absl::FailedPreconditionError("members: " + program + " has version " + version +
                                       ", and a cluster of servers needs 2.12 or later: install "
                                       "nats-server 2.15.2 or later, and set "
                                       "QUERN_NATS_SERVER to its path");
}

Status CheckRunningServer(const ListedServer& server, const std::string& cluster_name,
                          const NatsSecurity& security) {
  const StatusOr<ServerInfo> info =
      ReadServerInfo(server.address.HostAndPort(), kNatsGreetingTimeout);
  if (!info.ok()) return absl::UnavailableError(info.status().message());
  const std::string what = "members: the server at " + server.address.HostAndPort();
  if (info->cluster.empty()) {
    return absl::FailedPreconditionError(
        what + " was not started by a node: stop it, or list another port");
  }
  if (info->cluster != cluster_name || info->name != server.Name()) {
    return absl::FailedPreconditionError(
        what + " is " + info->name + " of " + info->cluster + ", and this node expects " +
        server.Name() + " of " + cluster_name + ": give all nodes the same cluster and list");
  }
  return CheckKeys(server, *info, security);
}

std::string OwnerOfFolder(const std::string& folder) {
  std::string owner;
  std::ifstream file(folder + kOwnerFile);
  std::getline(file, owner);
  return owner;
}

Status CheckFolder(const std::string& folder, const std::string& owner) {
  errno = 0;
  const std::string found = OwnerOfFolder(folder);
  if (const int error = errno; found.empty() && error != 0 && error != ENOENT && error != ENOTDIR) {
    return absl::ErrnoToStatus(error, "data: cannot read " + folder + kOwnerFile);
  }
  std::error_code ignored;
  if (found == owner) return absl::OkStatus();
  if (!found.empty()) {
    return absl::FailedPreconditionError("data: " + folder + " has the data of " + found +
                                         ", and this node is " + owner +
                                         ": use the names from before, or an empty folder");
  }
  if (!std::filesystem::exists(folder + "/jetstream", ignored)) return absl::OkStatus();
  return absl::FailedPreconditionError("data: " + folder +
                                       " has the data of a single nats-server, which a cluster "
                                       "would delete: choose an empty folder, "
                                       "and export and import the state of the grains. If only the "
                                       "file nats-server.member was deleted, write \"" +
                                       owner + "\" into it");
}

Status MarkFolder(const std::string& folder, const std::string& owner) {
  if (OwnerOfFolder(folder) == owner) return absl::OkStatus();
  support::CreatePrivateFolder(folder);  // if it fails, open() does as well
  const std::string line = owner + "\n";
  const support::Fd file(open((folder + kOwnerFile).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC,
                              support::kPrivateFileMode));
  if (file.get() >= 0 &&
      write(file.get(), line.data(), line.size()) == static_cast<ssize_t>(line.size()) &&
      fsync(file.get()) == 0) {
    return absl::OkStatus();
  }
  return absl::ErrnoToStatus(errno, "data: cannot write in " + folder);
}

}  // namespace quern::cluster
