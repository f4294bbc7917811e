#include "nats_url.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include "jetstream_wire.h"
#include "quern/remoting/internal/host_lookup.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kDefaultPort = "4222";

struct Parts {
  std::string_view scheme;       // includes "://", or empty
  std::string_view credentials;  // includes the '@'
  std::string host_port;
};

// Splits a URL like natsUrl_Create of the client library: credentials end at the last '@', and the
// port begins at the last ':' after the ']' of an IPv6 address.
std::optional<Parts> Cut(std::string_view url) {
  Parts parts;
  if (const size_t scheme = url.find("://"); scheme != std::string_view::npos) {
    parts.scheme = url.substr(0, scheme + 3);
    url.remove_prefix(scheme + 3);
  }
  if (const size_t at = url.rfind('@'); at != std::string_view::npos) {
    parts.credentials = url.substr(0, at + 1);
    url.remove_prefix(at + 1);
  }
  url = url.substr(0, url.find('/'));
  size_t colon = url.rfind(':');
  if (const size_t bracket = url.rfind(']');
      colon != std::string_view::npos && bracket != std::string_view::npos && colon < bracket) {
    colon = std::string_view::npos;
  }
  std::string_view port = colon == std::string_view::npos ? "" : url.substr(colon + 1);
  const std::string_view host = url.substr(0, colon);
  if (port.empty()) port = kDefaultPort;
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  if (port.size() > 5 || !std::ranges::all_of(port, is_digit)) return std::nullopt;
  if (port.size() == 5 && port > "65535") return std::nullopt;
  parts.host_port = std::string(host.empty() ? "localhost" : host) + ":" + std::string(port);
  return parts;
}

int HexDigit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

// Decodes "p%40ss". Returns `text` unchanged if a '%' in it begins no escape: then it was not
// encoded.
std::string PercentDecoded(std::string_view text) {
  std::string decoded;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      decoded += text[i];
      continue;
    }
    const int high = i + 2 < text.size() ? HexDigit(text[i + 1]) : -1;
    const int low = high < 0 ? -1 : HexDigit(text[i + 2]);
    if (low < 0 || high + low == 0) return std::string(text);  // a NUL would end the URL
    decoded += static_cast<char>(high * 16 + low);
    i += 2;
  }
  return decoded;
}

// Returns credentials as text of JSON without a '%'. From 3.9 on the client library decodes a URL
// itself, and its error for a lone '%' shows the password (nats.c, url.c, _decodeAndDup).
std::string EscapeForUrl(std::string_view text) {
  return absl::StrReplaceAll(EscapeJson(text), {{"%", "\\u0025"}});
}

// Returns decoded credentials as text of JSON. The client library ends the user at the first colon, so
// one that was encoded in the user or token stays hidden from it.
std::string DecodedForJson(std::string_view credentials) {
  const std::string decoded = PercentDecoded(credentials);
  if (decoded == credentials) return EscapeForUrl(decoded);
  const std::string user = PercentDecoded(credentials.substr(0, credentials.find(':')));
  return absl::StrReplaceAll(EscapeForUrl(user), {{":", "\\u003a"}}) +
         EscapeForUrl(decoded.substr(user.size()));
}

// The client library writes the credentials into JSON without escaping them (nats.c 3.4.1, conn.c,
// _connectProto).
NatsUrl Assemble(std::string_view scheme, std::string_view credentials,
                 const std::string& host_port) {
  const std::string begin(scheme.empty() ? "nats://" : scheme);
  const std::string typed = begin + EscapeForUrl(credentials) + host_port;
  const std::string decoded = begin + DecodedForJson(credentials) + host_port;
  return {decoded, decoded == typed ? "" : typed, host_port,
          remoting::CertificateNameOf(host_port)};
}

bool HasScheme(const std::string& url, std::string_view scheme) {
  return absl::AsciiStrToLower(url.substr(0, scheme.size())) == scheme;
}

// A comma in a password splits it, and its pieces would be dialled and shown as hosts. The last piece
// is an entry with an '@' and without a scheme. Such an entry is a server for certain only if it
// repeats the credentials of the first one.
Status CheckCommas(const std::vector<std::string>& entries) {
  const std::optional<Parts> first = Cut(entries.front());
  for (size_t i = 1; i < entries.size(); ++i) {
    const std::string& entry = entries[i];
    const size_t at = entry.rfind('@');
    if (at == std::string::npos || HasScheme(entry, "nats://") || HasScheme(entry, "tls://")) {
      continue;
    }
    if (first && first->credentials == entry.substr(0, at + 1)) continue;
    return absl::InvalidArgumentError(
        "url: a comma stands before an @: write a comma in a password as %2C, and nats:// before "
        "each server that has credentials of its own");
  }
  return absl::OkStatus();
}

std::vector<std::string> Split(const std::string& urls) {
  std::vector<std::string> parts;
  for (size_t begin = 0; begin <= urls.size();) {
    const size_t end = std::min(urls.find(',', begin), urls.size());
    std::string_view part = std::string_view(urls).substr(begin, end - begin);
    while (part.starts_with(' ')) part.remove_prefix(1);
    while (part.ends_with(' ')) part.remove_suffix(1);
    if (!part.empty()) parts.emplace_back(part);
    begin = end + 1;
  }
  return parts;
}

void Shuffle(std::vector<NatsUrl>& urls, Random& random) {
  for (size_t i = urls.size(); i > 1; --i) std::swap(urls[i - 1], urls[random.Below(i)]);
}

}  // namespace

StatusOr<NatsUrls> NatsUrls::Parse(const std::string& urls) {
  const std::vector<std::string> split = Split(urls);
  if (split.empty()) return absl::InvalidArgumentError("url is empty");
  if (Status clear = CheckCommas(split); !clear.ok()) return clear;
  NatsUrls parsed;
  for (size_t i = 0; i < split.size(); ++i) {
    const std::optional<Parts> parts = Cut(split[i]);
    if (!parts) {
      return absl::InvalidArgumentError("url: entry " + std::to_string(i + 1) +
                                        " is not nats://host:port");
    }
    if (parsed.credentials_.empty()) parsed.credentials_ = parts->credentials;
    parsed.text_ += (i == 0 ? "" : ",") + parts->host_port;
    parsed.tls_ |= HasScheme(split[i], "tls://");
    // Assemble the URL again, because the client library would treat "host/" as a host name.
    parsed.configured_.push_back(Assemble(parts->scheme, parts->credentials, parts->host_port));
  }
  return parsed;
}

std::vector<std::string> NatsUrls::Addresses() const {
  std::vector<std::string> addresses;
  for (const NatsUrl& url : configured_) addresses.push_back(url.host_port);
  return addresses;
}

std::vector<NatsUrl> NatsUrls::InOrder(Random& random) const {
  std::vector<NatsUrl> order = configured_;
  std::vector<NatsUrl> others = discovered_;
  Shuffle(order, random);
  Shuffle(others, random);
  const auto is_other = [this](const NatsUrl& url) { return url.host_port != last_.host_port; };
  std::ranges::stable_partition(order, is_other);
  order.insert(order.end(), others.begin(), others.end());
  order.insert(order.end(), withdrawn_.begin(), withdrawn_.end());
  if (avoids_last_) {
    Shuffle(order, random);  // the server may be known by a second name
    std::ranges::stable_partition(order, is_other);
  }
  return order;
}

bool NatsUrls::AvoidLast() {
  avoids_last_ = configured_.size() + discovered_.size() + withdrawn_.size() > 1;
  return avoids_last_;
}

void NatsUrls::Discovered(const std::vector<std::string>& urls) {
  std::vector<NatsUrl> known = std::exchange(discovered_, {});
  known.insert(known.end(), withdrawn_.begin(), withdrawn_.end());
  for (const std::string& url : urls) {
    const std::optional<Parts> parts = Cut(url);
    const auto is_it = [&](const NatsUrl& given) { return given.host_port == parts->host_port; };
    if (!parts || std::ranges::any_of(configured_, is_it)) continue;
    NatsUrl other = Assemble("nats://", credentials_, parts->host_port);
    if (remoting::IsIpAddress(other.tls_name) && !remoting::IsIpAddress(last_.tls_name)) {
      other.tls_name = last_.tls_name;
    }
    discovered_.push_back(std::move(other));
  }
  bool has_new = false;
  for (const NatsUrl& url : discovered_) {
    const auto is_it = [&](const NatsUrl& other) { return other.host_port == url.host_port; };
    has_new |= std::erase_if(known, is_it) == 0;
  }
  withdrawn_ = has_new ? std::vector<NatsUrl>() : std::move(known);
}

}  // namespace quern::cluster
