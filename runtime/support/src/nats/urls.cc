#include "quern/support/nats_url.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include <absl/strings/str_replace.h>

#include "quern/runtime/internal/json_text.h"
#include "quern/support/ip_address.h"
#include "quern/support/url.h"

namespace quern::support {
namespace {

constexpr uint16_t kDefaultPort = 4222;

// Splits a URL like natsUrl_Create of the client library, and fills in its defaults.
Url Cut(std::string_view text) {
  Url url = Url::Split(text, Url::Password::kAnyText);
  if (url.host.empty() && !url.bracketed) url.host = "localhost";
  if (url.port == "" && !url.path.starts_with("//")) url.port.reset();
  return url;
}

bool IsServer(const Url& url) {
  return url.PortOr(kDefaultPort).has_value() && (url.query.empty() || !url.path.empty());
}

// Returns credentials as text of JSON without a '%'. From 3.9 on the client library decodes a URL
// itself, and its error for a lone '%' shows the password (nats.c, url.c, _decodeAndDup).
std::string EscapeForUrl(std::string_view text) {
  return absl::StrReplaceAll(NatsCredential(text), {{"%", "\\u0025"}});
}

// Returns decoded credentials as text of JSON. The client library ends the user at the first colon, so
// one that was encoded in the user or token stays hidden from it.
std::string DecodedForJson(std::string_view credentials) {
  const std::string decoded = PercentDecoded(credentials);
  // Such credentials were not encoded. A NUL would end the URL.
  if (!HasValidEscapes(credentials) || decoded.find('\0') != std::string::npos)
    return EscapeForUrl(credentials);
  const std::string user = PercentDecoded(credentials.substr(0, credentials.find(':')));
  return absl::StrReplaceAll(EscapeForUrl(user), {{":", "\\u003a"}}) +
         EscapeForUrl(decoded.substr(user.size()));
}

NatsUrl Assemble(const Url& url) {
  const std::string begin = url.scheme == "tls" ? "tls://" : "nats://";
  const std::string credentials = url.credentials ? *url.credentials + "@" : "";
  const std::string host_port = url.WrittenHost() + ":" + std::to_string(*url.PortOr(kDefaultPort));
  const std::string typed = begin + EscapeForUrl(credentials) + host_port;
  const std::string decoded = begin + DecodedForJson(credentials) + host_port;
  std::string tls_name = url.host;
  if (tls_name.ends_with('.')) tls_name.pop_back();
  return {decoded, decoded == typed ? "" : typed, host_port, tls_name};
}

// A comma in a password splits it, and its pieces would be dialled and shown as hosts. The last piece
// is an entry with an '@' and without a scheme. Such an entry is a server for certain only if it
// repeats the credentials of the first one.
Status CheckCommas(const std::vector<std::string>& entries) {
  const Url first = Cut(entries.front());
  for (size_t i = 1; i < entries.size(); ++i) {
    const Url url = Cut(entries[i]);
    if (!url.credentials || url.scheme == "nats" || url.scheme == "tls") continue;
    if (url.scheme.empty() && url.credentials == first.credentials) continue;
    return absl::InvalidArgumentError(
        "url: a comma stands before an @: write a comma in a password as %2C, and nats:// before "
        "each server that has credentials of its own");
  }
  return absl::OkStatus();
}

void Shuffle(std::vector<NatsUrl>& urls, Random& random) {
  for (size_t i = urls.size(); i > 1; --i) std::swap(urls[i - 1], urls[random.Below(i)]);
}

}  // namespace

std::string NatsCredential(std::string_view text) {
  std::string escaped;
  quern::internal::AppendEscaped(text, &escaped);
  return escaped;
}

StatusOr<NatsUrls> NatsUrls::Parse(const std::string& urls) {
  const std::vector<std::string> split = SplitUrlList(urls);
  if (split.empty()) return absl::InvalidArgumentError("url is empty");
  if (Status clear = CheckCommas(split); !clear.ok()) return clear;
  NatsUrls parsed;
  for (size_t i = 0; i < split.size(); ++i) {
    const Url url = Cut(split[i]);
    if (!IsServer(url)) {
      return absl::InvalidArgumentError("url: entry " + std::to_string(i + 1) +
                                        " is not nats://host:port");
    }
    if (!parsed.credentials_) parsed.credentials_ = url.credentials;
    parsed.tls_ |= url.scheme == "tls";
    // Assemble the URL again, because the client library would treat "host/" as a host name.
    parsed.configured_.push_back(Assemble(url));
    parsed.text_ += (i == 0 ? "" : ",") + parsed.configured_.back().host_port;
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
  for (const std::string& text : urls) {
    Url url = Cut(text);
    if (!IsServer(url)) continue;
    url.credentials = credentials_;
    NatsUrl other = Assemble(url);
    if (std::ranges::count(configured_, other.host_port, &NatsUrl::host_port) > 0) continue;
    if (LooksLikeIpAddress(other.tls_name) && !LooksLikeIpAddress(last_.tls_name)) {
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

}  // namespace quern::support
