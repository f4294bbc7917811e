#include "options/control_plane_url.h"

#include <absl/strings/ascii.h>

namespace quern::internal {
namespace {

using Kind = ControlPlaneUrl::Kind;

constexpr std::string_view kForms =
    "embedded, local, members://HOST,HOST,HOST, nats://HOST:PORT or etcd://HOST:PORT";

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
  if (scheme == "embedded" && rest.empty()) return ControlPlaneUrl{Kind::kEmbedded, {}};
  if ((scheme == "nats" || scheme == "tls") && has_slashes) {
    return ControlPlaneUrl{Kind::kNats, scheme + "://" + std::string(rest)};
  }
  if ((scheme == "etcd" || scheme == "etcds") && has_slashes) {
    return ControlPlaneUrl{Kind::kEtcd, scheme + "://" + std::string(rest)};
  }
  if (scheme == "members" && !rest.empty())
    return ControlPlaneUrl{Kind::kMembers, std::string(rest)};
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
    return absl::InvalidArgumentError(option + " is empty: write " + std::string(kForms));
  }
  if (has_slashes && scheme != "local") {
    return absl::InvalidArgumentError(option + " begins with " + scheme +
                                      "://, which is not a control plane: write " +
                                      std::string(kForms));
  }
  // "local:4222" is more likely meant as a host than as a folder.
  const bool is_port = !rest.empty() && rest.find_first_not_of("0123456789") == rest.npos;
  if (scheme == "local" && !is_port) return ControlPlaneUrl{Kind::kLocal, std::string(rest)};
  if (LooksLikeAHost(text)) {
    const std::string host(text.substr(text.rfind('@') + 1));
    const std::string likely = host.find(":2379") == std::string::npos ? "nats" : "etcd";
    return absl::InvalidArgumentError(option + " has no scheme: write " + likely + ":// before " +
                                      host);
  }
  return absl::InvalidArgumentError(option + " is \"" + std::string(text) + "\": write " +
                                    std::string(kForms));
}

}  // namespace quern::internal
