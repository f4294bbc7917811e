#include "etcd_url.h"

#include <algorithm>

#include <absl/strings/ascii.h>

#include "quern/support/url.h"
#include "quern/support/whole_number.h"

namespace quern::cluster {
namespace {

using support::PercentDecoded;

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

// Removes known schemes from the front of `text`. Returns false if there is none.
bool TakeSchemes(std::string_view& text, EtcdUrl& url) {
  bool found = false;
  for (std::string_view rest = text;; found = true) {
    const std::string scheme = support::ConsumeScheme(rest);
    const bool secure = scheme == "etcds" || scheme == "https";
    if (!secure && scheme != "etcd" && scheme != "http") break;
    url.tls |= secure;
    text = rest;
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
  const size_t bytes = query.starts_with(kName)
                           ? support::WholeNumber<size_t>(query.substr(kName.size())).value_or(0)
                           : 0;
  if (bytes < kEtcdRequestBytesMin || bytes > kEtcdRequestBytesMax) {
    return absl::InvalidArgumentError(
        "the url may only end with ?max_request_bytes=N, where N is from " +
        std::to_string(kEtcdRequestBytesMin) + " to " + std::to_string(kEtcdRequestBytesMax));
  }
  url.request_bytes_max = bytes;
  text = text.substr(0, mark);
  return absl::OkStatus();
}

// No error shows a part: if the '@' was forgotten, it is the password.
StatusOr<EtcdEndpoint> EndpointOf(const support::Url& url) {
  const std::string& host = url.host;
  if (host.starts_with('[') && host.find(']') == kNone) return Malformed("has a [ without a ]");
  if (!url.bracketed && host.find(':') != kNone) {
    return Malformed("has an IPv6 address without brackets, or credentials without an @");
  }
  const auto allowed = [&url](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '.' || c == '-' || c == '_' ||
           (url.bracketed && (c == ':' || c == '%'));
  };
  if (host.empty()) return Malformed("lacks a host");
  if (!std::ranges::all_of(host, allowed)) return Malformed("has a host that is not a name");
  const uint16_t port = url.PortOr(2379).value_or(0);
  if (port == 0) return Malformed("has a port that is not from 1 to 65535");
  return EtcdEndpoint{host, url.WrittenHost() + ":" + std::to_string(port)};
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
  if (text.find('#') != kNone) return Malformed("has a host that is not a name");
  StatusOr<EtcdEndpoint> endpoint = EndpointOf(support::Url::Split(text));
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

}  // namespace quern::cluster
