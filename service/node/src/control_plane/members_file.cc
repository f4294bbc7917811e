#include "control_plane/members_file.h"

#include <algorithm>
#include <vector>

#include <absl/strings/str_split.h>

#include "options/environment.h"
#include "quern/cluster/internal/running_members.h"

namespace quern::internal {
namespace {

// The file has only so many addresses, because one answer is enough.
constexpr size_t kMembersKeptMax = 16;

}  // namespace

StatusOr<std::unique_ptr<NoteWriter>> OpenMembersFile(const std::string& folder,
                                                      const cluster::NodeOptions& node,
                                                      cluster::ControlPlane* global) {
  const std::string option = global != nullptr ? "global_control_plane" : "control_plane";
  std::string path = folder + "/" + option + "." + cluster::EscapeKeyToken(node.cluster_id);
  if (!node.datacenter.empty()) path += "." + cluster::EscapeKeyToken(node.datacenter);
  path += ".members";
  const StatusOr<std::optional<std::string>> text = ReadNote(path);
  if (!text.ok()) {
    return Status(text.status().code(),
                  OptionName("data") + ": " + std::string(text.status().message()));
  }
  std::vector<std::string> addresses = absl::StrSplit(text->value_or(""), '\n', absl::SkipEmpty());
  addresses.resize(std::min(addresses.size(), kMembersKeptMax));
  if (const Status same = cluster::internal::CheckRunningMembers(node, addresses, global);
      !same.ok()) {
    const std::string advice =
        absl::IsFailedPrecondition(same) ? "; for a separate cluster, remove " + path : "";
    return Status(same.code(), OptionName(option) + ": " + std::string(same.message()) + advice);
  }
  return NoteWriter::Start({std::move(path), "", "a copied control plane", *node.logger});
}

void KeepAddresses(const std::vector<std::string>& addresses, NoteWriter& file) {
  std::string text;
  for (size_t i = 0; i < std::min(addresses.size(), kMembersKeptMax); ++i) {
    text += addresses[i] + "\n";
  }
  file.Keep(std::move(text), Duration::zero());
}

}  // namespace quern::internal
