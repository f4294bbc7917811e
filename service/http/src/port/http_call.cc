// Implements HttpCall of quern/http/options.h.

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

#include "quern/http/options.h"
#include "quern/support/url.h"

namespace quern {

std::string_view HttpCall::Header(std::string_view name) const {
  for (const auto& header : headers) {
    if (absl::EqualsIgnoreCase(header.first, {name.data(), name.size()})) return header.second;
  }
  return {};
}

std::string_view HttpCall::Parameter(std::string_view name) const {
  for (const auto& parameter : parameters) {
    if (parameter.first == name) return parameter.second;
  }
  return {};
}

// A proxy for HTTP/2 may pass several such headers on (RFC 9113, 8.2.3). A value may be in quotes (RFC 6265, 4.1.1).
std::string HttpCall::Cookie(std::string_view name) const {
  for (const auto& [header, cookies] : headers) {
    if (!absl::EqualsIgnoreCase(header, "cookie")) continue;
    for (absl::string_view cookie : absl::StrSplit(cookies, ';')) {
      cookie = absl::StripAsciiWhitespace(cookie);
      if (!absl::ConsumePrefix(&cookie, std::string(name) + "=")) continue;
      if (cookie.size() > 1 && cookie.front() == '"' && cookie.back() == '"')
        cookie = cookie.substr(1, cookie.size() - 2);
      return support::PercentDecoded({cookie.data(), cookie.size()});
    }
  }
  return "";
}

}  // namespace quern
