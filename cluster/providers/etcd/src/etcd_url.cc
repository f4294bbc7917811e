#include "etcd_url.h"

#include <algorithm>
#include <charconv>

#include <absl/strings/ascii.h>

namespace quern::cluster {
namespace {

constexpr size_t kNone = std::string_view::npos;

Status Malformed(const std::string& problem) {
  return absl::InvalidArgumentError("the url " + problem +
                                    ": write etcd://[USER:PASSWORD@]HOST:PORT,HOST:PORT");
}

std::string_view Trimmed(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return text;
}

std::optional<size_t> Number(std::string_view text, int base = 10) {
  size_t number = 0;
  const char* const last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), last, number, base);
  if (error != std::errc() || end != last) return std::nullopt;
  return number;
}

// Removes known schemes from the front of `text`. Returns false if there is none.
bool TakeSchemes(std::string_view& text, EtcdUrl& url) {
  bool found = false;
  for (size_t end = 0; (end = text.find("://")) != kNone; found = true) {
    const std::string scheme = absl::AsciiStrToLower(std::string(text.substr(0, end)));
    const bool secure = scheme == "etcds" || scheme == "https";
    if (!secure && scheme != "etcd" && scheme != "http") break;
    url.tls |= secure;
    text.remove_prefix(end + 3);
  }
  return found;
}

// The password may contain any character, so the credentials end at the last '@'.
Status TakeCredentials(std::string_view& text, EtcdUrl& url) {
  const size_t at = text.rfind('@');
  if (at == kNone) return absl::OkStatus();
  const std::string_view both = text.substr(0, at);
  const size_t colon = both.find(':');
  if (colon == kNone || colon == 0) return Malformed("needs a user and a password before the @");
  if (both.find("://") != kNone) return Malformed("has credentials after its first host");
  url.credentials = {PercentDecoded(both.substr(0, colon)), PercentDecoded(both.substr(colon + 1))};
  text.remove_prefix(at + 1);
  return absl::OkStatus();
}

Status TakeQuery(std::string_view& text, EtcdUrl& url) {
  constexpr std::string_view kName = "max_request_bytes=";
  const size_t mark = text.find('?');
  if (mark == kNone) return absl::OkStatus();
  const std::string_view query = text.substr(mark + 1);
  const size_t bytes =
      query.starts_with(kName) ? Number(query.substr(kName.size())).value_or(0) : 0;
  if (bytes < kEtcdRequestBytesMin || bytes > kEtcdRequestBytesMax) {
    return absl::InvalidArgumentError(
        "the url may only end with ?max_request_bytes=N, where N is from " +
        std::to_string(kEtcdRequestBytesMin) + " to " + std::to_string(kEtcdRequestBytesMax));
  }
  url.request_bytes_max = bytes;
  text = text.substr(0, mark);
  return absl::OkStatus();
}

// No error shows `text`: if the '@' was forgotten, it is the password.
StatusOr<EtcdEndpoint> ParseEndpoint(std::string_view text) {
  const bool bracketed = text.starts_with('[');
  const size_t end = bracketed ? text.find(']') : std::min(text.find(':'), text.size());
  if (end == kNone) return Malformed("has a [ without a ]");
  const std::string_view host = bracketed ? text.substr(1, end - 1) : text.substr(0, end);
  const std::string_view rest = text.substr(end + (bracketed ? 1 : 0));
  if (!bracketed && std::ranges::count(text, ':') > 1) {
    return Malformed("has an IPv6 address without brackets, or credentials without an @");
  }
  const auto allowed = [bracketed](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '.' || c == '-' || c == '_' ||
           (bracketed && (c == ':' || c == '%'));
  };
  if (host.empty()) return Malformed("lacks a host");
  if (!std::ranges::all_of(host, allowed)) return Malformed("has a host that is not a name");
  size_t port = 2379;
  if (!rest.empty()) port = rest.starts_with(':') ? Number(rest.substr(1)).value_or(0) : 0;
  if (port < 1 || port > 65535) return Malformed("has a port that is not from 1 to 65535");
  const std::string shown(text.substr(0, text.size() - rest.size()));
  return EtcdEndpoint{std::string(host), shown + ":" + std::to_string(port)};
}

Status AddEndpoint(std::string_view text, bool last, EtcdUrl& url) {
  TakeSchemes(text, url);
  if (text.find("://") != kNone) return Malformed("has a scheme other than etcd:// or etcds://");
  while (text.ends_with('/')) text.remove_suffix(1);
  if (const size_t slash = text.find('/'); slash != kNone) {
    if (!last) return Malformed("may have a prefix of keys only after its last host");
    url.prefix = PercentDecoded(text.substr(slash));
    text = text.substr(0, slash);
  }
  StatusOr<EtcdEndpoint> endpoint = ParseEndpoint(text);
  if (!endpoint.ok()) return endpoint.status();
  url.endpoints.push_back(*std::move(endpoint));
  return absl::OkStatus();
}

}  // namespace

StatusOr<EtcdUrl> EtcdUrl::Parse(std::string_view text) {
  EtcdUrl url;
  text = Trimmed(text);
  if (!TakeSchemes(text, url)) return Malformed("does not begin with etcd:// or etcds://");
  if (Status taken = TakeCredentials(text, url); !taken.ok()) return taken;
  if (Status taken = TakeQuery(text, url); !taken.ok()) return taken;
  while (text.ends_with(',')) text.remove_suffix(1);
  for (size_t begin = 0; begin <= text.size();) {
    const size_t end = std::min(text.find(',', begin), text.size());
    Status added = AddEndpoint(Trimmed(text.substr(begin, end - begin)), end == text.size(), url);
    if (!added.ok()) return added;
    begin = end + 1;
  }
  return url;
}

std::string EtcdUrl::ToString() const {
  std::string text = tls ? "etcds://" : "etcd://";
  for (const EtcdEndpoint& endpoint : endpoints) text += endpoint.address + ",";
  text.pop_back();
  return prefix == EtcdUrl().prefix ? text : text + prefix;
}

std::string PercentDecoded(std::string_view text) {
  std::string bytes;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool escape = text[i] == '%' && i + 2 < text.size();
    const std::optional<size_t> byte = escape ? Number(text.substr(i + 1, 2), 16) : std::nullopt;
    bytes.push_back(byte ? static_cast<char>(*byte) : text[i]);
    if (byte) i += 2;
  }
  return bytes;
}

}  // namespace quern::cluster
