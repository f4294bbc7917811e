#include "control_plane/members_file.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include <absl/strings/str_split.h>

#include "control_plane/replace_file.h"
#include "options/environment.h"
#include "options/text_file.h"
#include "quern/cluster/internal/running_members.h"

namespace quern::internal {
namespace {

// The file has only so many addresses, because one answer is enough.
constexpr size_t kMembersKeptMax = 16;

}  // namespace

StatusOr<std::unique_ptr<MembersFile>> MembersFile::Open(const std::string& folder,
                                                         const cluster::NodeOptions& node,
                                                         cluster::ControlPlane* global) {
  const std::string option = global != nullptr ? "global_control_plane" : "control_plane";
  std::string path = folder + "/" + option + "." + cluster::EscapeKeyToken(node.cluster_id);
  if (!node.datacenter.empty()) path += "." + cluster::EscapeKeyToken(node.datacenter);
  path += ".members";
  std::error_code ignored;
  const StatusOr<std::string> text =
      std::filesystem::exists(path, ignored) ? ReadSmallFile(path) : std::string();
  if (!text.ok()) {
    return Status(text.status().code(),
                  OptionName("data") + ": " + std::string(text.status().message()));
  }
  std::vector<std::string> addresses = absl::StrSplit(*text, '\n', absl::SkipEmpty());
  addresses.resize(std::min(addresses.size(), kMembersKeptMax));
  if (const Status same = cluster::internal::CheckRunningMembers(node, addresses, global);
      !same.ok()) {
    const std::string advice =
        absl::IsFailedPrecondition(same) ? "; for a separate cluster, remove " + path : "";
    return Status(same.code(), OptionName(option) + ": " + std::string(same.message()) + advice);
  }
  auto thread = remoting::AsioIo::Start({.name = "quern-members", .spin = Duration::zero()});
  if (!thread.ok()) return thread.status();
  return std::unique_ptr<MembersFile>(
      new MembersFile(std::move(path), *node.logger, *std::move(thread)));
}

MembersFile::~MembersFile() {
  thread_->Run([this] { WritePending(); });
  thread_->Stop();
}

void MembersFile::Keep(const std::vector<std::string>& addresses) {
  std::string text;
  for (size_t i = 0; i < std::min(addresses.size(), kMembersKeptMax); ++i) {
    text += addresses[i] + "\n";
  }
  thread_->Post([this, text] {
    pending_ = text;
    thread_->Post([this] { WritePending(); });  // views that have queued up share one write
  });
}

void MembersFile::WritePending() {
  if (pending_ == written_) return;
  const std::error_code error = ReplaceFile(path_, pending_);
  if (!error) written_ = pending_;
  if (std::exchange(has_warned_, bool(error)) || !error) return;
  logger_.Log(LogLevel::kWarn,
              "cannot keep the members in the data folder, so a restart may not notice a copied "
              "control plane",
              {{"path", path_}, {"why", error.message()}});
}

}  // namespace quern::internal
