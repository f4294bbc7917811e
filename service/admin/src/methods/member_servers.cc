#include "methods/member_servers.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

namespace quern::admin {
namespace {

// Returns the node of "[NODE=]HOST[:PORT]".
std::string NodeOf(const std::string& entry) {
  if (const size_t equals = entry.rfind('='); equals != entry.npos) {
    return entry.substr(0, equals);
  }
  if (entry.starts_with('[')) return entry.substr(1, entry.find(']') - 1);
  return entry.substr(0, entry.find(':'));
}

}  // namespace

std::vector<std::string> MissingServers(const std::string& control_plane,
                                        const std::function<bool(const std::string&)>& is_up) {
  auto list = absl::StripAsciiWhitespace(control_plane);
  if (!absl::StartsWithIgnoreCase(list, "members:")) return {};
  list = absl::StripSuffix(absl::StripPrefix(list.substr(list.find(':') + 1), "//"), "/");
  std::vector<std::string> missing;
  for (const auto entry : absl::StrSplit(list, ',', absl::SkipWhitespace())) {
    const std::string node = NodeOf(std::string(absl::StripAsciiWhitespace(entry)));
    if (!is_up(node)) missing.push_back(node);
  }
  return missing;
}

}  // namespace quern::admin
