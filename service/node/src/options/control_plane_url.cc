#include "options/control_plane_url.h"

#include <absl/strings/ascii.h>

#include "options/values.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

using UrlKind = ControlPlaneUrl::Kind;

// Returns true if `rest` may follow the scheme of a kind that names no servers.
bool MayFollow(UrlKind kind, std::string_view rest) {
  if (rest.empty()) return kind != UrlKind::kMembers;
  // "local:4222" is more likely meant as a host than as a folder.
  if (kind == UrlKind::kLocal) return rest.find_first_not_of("0123456789") != rest.npos;
  return kind != UrlKind::kEmbedded;
}

// Returns true for a host without a scheme: "127.0.0.1:4222", "user:secret@nats".
bool LooksLikeAHost(std::string_view text) {
  const size_t colon = text.rfind(':');
  const bool port = colon != std::string_view::npos && colon + 1 < text.size() &&
                    text.find_first_not_of("0123456789/", colon + 1) == std::string_view::npos;
  return port || text.find('@') != std::string_view::npos ||
         text.find('.') != std::string_view::npos;
}

}  // namespace

StatusOr<ControlPlaneUrl> ParseControlPlaneUrl(const std::string& option, std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  const size_t colon = text.find(':');
  const bool has_slashes = colon != std::string_view::npos && text.substr(colon).starts_with("://");
  const std::string scheme = absl::AsciiStrToLower(std::string(text.substr(0, colon)));
  const std::string_view rest =
      colon == std::string_view::npos ? "" : text.substr(colon + (has_slashes ? 3 : 1));
  for (const auto& [name, kind, names_servers] : kControlPlaneSchemes) {
    if (name != scheme || !(names_servers ? has_slashes : MayFollow(kind, rest))) continue;
    return ControlPlaneUrl{kind, (names_servers ? scheme + "://" : "") + std::string(rest)};
  }
  if (scheme == "members") {
    return absl::InvalidArgumentError(
        option + " needs the three nodes that run a server: write members://web-1,web-2,web-3");
  }
  if ((scheme == "http" || scheme == "https") && has_slashes) {
    return absl::InvalidArgumentError(option + " begins with " + scheme +
                                      "://: if these are endpoints of etcd, write " +
                                      (scheme == "http" ? "etcd" : "etcds") + ":// instead");
  }
  if (text.empty()) {
    return absl::InvalidArgumentError(option + " is empty: write " +
                                      std::string(kControlPlaneForms));
  }
  if (has_slashes && scheme != "local") {
    return absl::InvalidArgumentError(option + " begins with " + scheme +
                                      "://, which is not a control plane: write " +
                                      std::string(kControlPlaneForms));
  }
  if (LooksLikeAHost(text)) {
    const std::string host(text.substr(text.rfind('@') + 1));
    const std::string likely = host.find(":2379") == std::string::npos ? "nats" : "etcd";
    return absl::InvalidArgumentError(option + " has no scheme: write " + likely + ":// before " +
                                      host);
  }
  return absl::InvalidArgumentError(option + " is \"" + std::string(text) + "\": write " +
                                    std::string(kControlPlaneForms));
}

bool IsDatabaseUrl(std::string_view text) {
  const std::string scheme = support::Url::Split(TrimSpace(text)).scheme;
  return scheme == "postgres" || scheme == "postgresql";
}

}  // namespace quern::internal
