#include "quern/remoting/internal/address.h"

#include <arpa/inet.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include "connection/wire_convert.h"
#include "quern/remoting/limits.h"
#include "quern/support/ip_address.h"
#include "quern/support/url.h"

namespace quern::remoting {
namespace {

constexpr std::string_view kUnixPrefix = "unix:";
constexpr size_t kUnixPathBytesMax = sizeof(sockaddr_un::sun_path) - 1;  // and a zero

Status Refused(std::string_view text, const std::string& why) {
  return absl::InvalidArgumentError("\"" + absl::CHexEscape(std::string(text)) + "\" " + why);
}

// Handshakes carry an address as a name. A '#' separates it from the process in actors' addresses.
bool IsPlain(std::string_view text) {
  return IsName(text, limits::kHelloNameBytesMax) && text.find('#') == std::string_view::npos;
}

Status NotAnAddress(std::string_view text) {
  return Refused(
      text, "is not an address: write HOST:PORT, [IPV6]:PORT, unix:/PATH or ws://HOST:PORT/PATH");
}

// Returns the usual form of an IPv6 address with its zone, or an empty string if `host` is none.
std::string UsualIpv6(const std::string& host) {
  const size_t percent = std::min(host.find('%'), host.size());
  in6_addr binary{};
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (::inet_pton(AF_INET6, host.substr(0, percent).c_str(), &binary) != 1) return {};
  if (percent + 1 == host.size()) return {};  // an empty zone
  ::inet_ntop(AF_INET6, &binary, text.data(), text.size());
  return text.data() + host.substr(percent);
}

bool IsIpv4(const std::string& host) {
  in_addr binary{};
  return ::inet_pton(AF_INET, host.c_str(), &binary) == 1;
}

bool IsNumber(std::string_view text) {
  return text.find_first_not_of("0123456789") == std::string_view::npos;
}

// Underscores are no part of DNS names, but of names that Docker gives. A name whose last part is a
// number is a mistyped IPv4 address.
bool IsHostName(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);  // the root of all names
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '_' || c == '.';
  };
  return !host.empty() && !host.starts_with('.') && host.find("..") == std::string_view::npos &&
         !IsNumber(host.substr(host.rfind('.') + 1)) && std::ranges::all_of(host, is_allowed);
}

StatusOr<Address> ParseUnix(std::string_view text) {
  std::string_view path = text.substr(kUnixPrefix.size());
  while (path.starts_with("//")) path.remove_prefix(1);  // as in unix:///run/shop.sock
  if (!path.starts_with('/') || path.ends_with('/')) {
    return Refused(text, "is not the whole path of a socket: write unix:/PATH");
  }
  if (path.size() > kUnixPathBytesMax) {
    return Refused(text, "is too long: the path of a Unix socket has at most " +
                             std::to_string(kUnixPathBytesMax) + " bytes, and this one has " +
                             std::to_string(path.size()));
  }
  if (!IsPlain(text)) return NotAnAddress(text);
  return Address{.kind = Address::Kind::kUnix, .host = std::string(path)};
}

std::optional<Address> HostAndPortOf(const support::Url& url, uint16_t default_port) {
  const std::optional<uint16_t> port = url.PortOr(default_port);
  if (!port.has_value()) return std::nullopt;
  Address address{.host = url.host, .port = *port};
  if (url.bracketed) {
    address.kind = Address::Kind::kIpv6;
    address.host = UsualIpv6(address.host);
    if (address.host.empty()) return std::nullopt;
  } else if (!IsIpv4(address.host)) {
    address.kind = Address::Kind::kName;
    if (!IsHostName(address.host)) return std::nullopt;
    absl::AsciiStrToLower(&address.host);
  }
  return address;
}

StatusOr<Address> ParseHostAndPort(std::string_view text) {
  if (!IsPlain(text) || text.find_first_of("/?@") != std::string_view::npos)
    return NotAnAddress(text);
  const auto url = support::Url::Split(text);
  std::optional<Address> address = HostAndPortOf(url, 0);
  if (!address.has_value() || !url.port.has_value()) return NotAnAddress(text);
  return *std::move(address);
}

std::string PrefixOf(Address::Scheme scheme) {
  return scheme == Address::Scheme::kWss ? "wss://" : "ws://";
}

StatusOr<Address> ParseUrl(std::string_view text, Address::Scheme scheme) {
  if (text.find_first_of("@?") != std::string_view::npos) {  // not shown: it may have a secret
    return absl::InvalidArgumentError(
        "the address of a WebSocket has neither '@' nor '?': put a token into "
        "websocket.token_file");
  }
  const auto url = support::Url::Split(text);
  std::optional<Address> address = HostAndPortOf(url, Address::DefaultPort(scheme));
  const auto is_allowed = [](unsigned char c) { return absl::ascii_isgraph(c) && c != '#'; };
  if (address.has_value() && std::ranges::all_of(text, is_allowed)) {
    address->scheme = scheme;
    address->path = url.path.empty() ? "/" : url.path;
    if (IsPlain(address->ToString())) return *std::move(address);
  }
  return Refused(text, "is not the address of a WebSocket: write " + PrefixOf(scheme) +
                           "HOST:PORT/PATH in at most " +
                           std::to_string(limits::kHelloNameBytesMax) +
                           " ASCII characters, without blanks and '#'");
}

}  // namespace

Address::Scheme Address::SchemeOf(std::string_view text) {
  const std::string scheme = support::ConsumeScheme(text);
  if (scheme == "wss") return Scheme::kWss;
  return scheme == "ws" ? Scheme::kWs : Scheme::kNone;
}

StatusOr<Address> Address::Parse(std::string_view text) {
  if (text.starts_with(kUnixPrefix)) return ParseUnix(text);
  const Scheme scheme = SchemeOf(text);
  return scheme == Scheme::kNone ? ParseHostAndPort(text) : ParseUrl(text, scheme);
}

Address Address::CompletedBy(const Address& other) const {
  Address whole = *this;
  if (kind == Kind::kUnix) return whole;
  if (port == 0) whole.port = other.port;
  if (scheme == Scheme::kNone) {
    whole.scheme = other.scheme;
    whole.path = other.path;
  }
  return whole;
}

std::string Address::ToString() const {
  if (kind == Kind::kUnix) return std::string(kUnixPrefix) + host;
  return scheme == Scheme::kNone ? HostAndPort() : PrefixOf(scheme) + HostAndPort() + path;
}

std::string Address::HostAndPort() const {
  return (kind == Kind::kIpv6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

bool Address::IsLoopback() const { return kind != Kind::kUnix && support::IsLoopbackHost(host); }

bool Address::IsWildcard() const {
  return (kind == Kind::kIpv4 && host == "0.0.0.0") || (kind == Kind::kIpv6 && host == "::");
}

}  // namespace quern::remoting
