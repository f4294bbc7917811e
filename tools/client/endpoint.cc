#include "tools/client/endpoint.h"

#include <sys/un.h>

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include "quern/support/url.h"

namespace quern::tools {
namespace {

Status Malformed(std::string_view text, const std::string& why) {
  return absl::InvalidArgumentError(
      "\"" + std::string(text) + "\" is no address of an admin port: " + why +
      ". Write HOST:PORT, https://HOST:PORT, unix:/PATH or @ABSTRACT");
}

// Removes `prefix`, in any letter case, from the beginning of `text`. Returns true if it was there.
bool Consume(std::string& text, const char* prefix) {
  if (!absl::StartsWithIgnoreCase(text, prefix)) return false;
  text.erase(0, std::string_view(prefix).size());
  return true;
}

StatusOr<Endpoint> ParseUnix(std::string_view text, std::string path) {
  if (path.empty() || path == "@") return Malformed(text, "the name of the socket is missing");
  if (path.size() >= sizeof(sockaddr_un::sun_path)) return Malformed(text, "the path is too long");
  return Endpoint{.socket_path = std::move(path)};
}

}  // namespace

StatusOr<Endpoint> Endpoint::Parse(std::string_view text) {
  std::string rest(text);
  absl::StripAsciiWhitespace(&rest);
  if (Consume(rest, "unix://") || Consume(rest, "unix:") || rest.starts_with('@') ||
      rest.starts_with('/')) {
    return ParseUnix(text, rest);
  }
  if (!std::ranges::all_of(rest, absl::ascii_isgraph)) {
    return Malformed(text, "it has a space or an unusual character");
  }

  support::Url url = support::Url::Split(rest);  // the query of a dashboard is ignored
  const bool tls = url.scheme == "https";
  const bool is_url = tls || url.scheme == "http";
  if (url.credentials) {
    return absl::InvalidArgumentError("the address of an admin port has no user: use --token-file");
  }
  if (!is_url && !url.scheme.empty()) return Malformed(text, "the scheme is unknown");
  if (!is_url && !url.port) {
    if (url.host.empty() || !std::ranges::all_of(url.WrittenHost(), absl::ascii_isdigit)) {
      return Malformed(text, "the port is missing");
    }
    url.port = std::exchange(url.host, "");
  }
  const uint16_t port = url.PortOr(tls ? 443 : 80).value_or(0);
  if (port == 0) return Malformed(text, "the port is no number from 1 to 65535");
  if (!url.bracketed && absl::StrContains(url.host, ":")) {
    return Malformed(text, "an IPv6 address needs brackets, as in [::1]:7070");
  }
  if (url.host.empty() || url.host == "0.0.0.0") url.host = "127.0.0.1";
  return Endpoint{.host = url.host == "::" ? "::1" : url.host,
                  .port = port,
                  .tls = tls,
                  .prefix = url.path.substr(0, url.path.find_last_not_of('/') + 1)};
}

std::string Endpoint::ToString() const {
  if (socket_path.empty()) return (tls ? "https://" : "http://") + Authority() + prefix;
  return socket_path.starts_with('@') ? socket_path : "unix:" + socket_path;
}

std::string Endpoint::Authority() const {
  if (!socket_path.empty()) return "localhost";
  return (absl::StrContains(host, ":") ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

}  // namespace quern::tools
