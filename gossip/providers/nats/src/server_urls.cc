#include "server_urls.h"

#include <charconv>
#include <string_view>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

namespace quern::gossip {
namespace {

constexpr std::string_view kSchemeEnd = "://";

// Decodes "p%40ss". Returns `text` unchanged if a '%' in it begins no escape.
std::string PercentDecoded(std::string_view text) {
  std::string decoded;
  for (size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<unsigned char>(text[i]);
    if (byte == '%') {
      const std::string_view digits = text.substr(i + 1, 2);
      const char* const end =
          std::from_chars(digits.data(), digits.data() + digits.size(), byte, 16).ptr;
      if (end - digits.data() != 2 || byte == 0)
        return std::string(text);  // a NUL would end the URL
      i += 2;
    }
    decoded += static_cast<char>(byte);
  }
  return decoded;
}

// The client library writes the credentials into JSON without escaping them (nats.c 3.4.1, conn.c,
// _connectProto). From 3.9 on it would decode a '%' once more (url.c, _decodeAndDup).
std::string JsonEscaped(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    escaped += c == '"' || c == '\\' || c == '%' || byte < ' '
                   ? absl::StrCat("\\u", absl::Hex(byte, absl::kZeroPad4))
                   : std::string(1, c);
  }
  return escaped;
}

}  // namespace

StatusOr<std::vector<ServerUrl>> ParseServerUrls(const std::string& urls) {
  const std::vector<std::string> entries =
      absl::StrSplit(urls, absl::ByAnyChar(", "), absl::SkipEmpty());
  // Without servers the client would dial a default address.
  if (entries.empty()) return absl::InvalidArgumentError("url is empty");
  std::vector<ServerUrl> servers;
  bool follows_scheme = false;
  for (std::string_view rest : entries) {
    std::string scheme = "nats";
    if (const size_t end = rest.find(kSchemeEnd); end != std::string_view::npos) {
      scheme = absl::AsciiStrToLower(std::string(rest.substr(0, end)));
      rest.remove_prefix(end + kSchemeEnd.size());
      follows_scheme = true;
    } else if (follows_scheme && rest.find('@') != std::string_view::npos) {
      // The entry before this one ends in a part of the password, which must not be dialled.
      return absl::InvalidArgumentError(
          "url: write a comma in a password as %2C and a blank as %20, and begin each server with "
          "nats:// or tls://");
    }
    if (scheme != "nats" && scheme != "tls") {
      return absl::InvalidArgumentError(absl::StrCat("url: entry ", servers.size() + 1,
                                                     " begins with neither nats:// nor tls://"));
    }
    const size_t host = rest.rfind('@') + 1;  // 0 without credentials
    const auto with = [&](std::string_view credentials) {
      return scheme + "://" + JsonEscaped(credentials);
    };
    servers.push_back({.decoded = with(PercentDecoded(rest.substr(0, host))),
                       .as_typed = with(rest.substr(0, host)),
                       .host_port = std::string(rest.substr(host, rest.find('/', host) - host)),
                       .tls = scheme == "tls"});
  }
  return servers;
}

}  // namespace quern::gossip
