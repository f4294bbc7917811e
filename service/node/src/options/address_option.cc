#include "options/address_option.h"

#include <algorithm>

#include <absl/strings/ascii.h>

#include "quern/remoting/internal/address.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

// Removes surrounding blanks, the scheme and the slash that a copied URL may end with.
std::string_view TrimAscii(std::string_view text) {
  while (!text.empty() && absl::ascii_isspace(text.front())) text.remove_prefix(1);
  while (!text.empty() && absl::ascii_isspace(text.back())) text.remove_suffix(1);
  std::string_view rest = text;
  if (support::ConsumeScheme(rest) != "tcp") return text;
  if (rest.ends_with('/')) rest.remove_suffix(1);
  return rest;
}

// Returns true for "7000" and ":7000".
bool IsPort(std::string_view text) {
  if (text.starts_with(':')) text.remove_prefix(1);
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

std::string WithHostAndPort(std::string_view text) {
  const std::string whole(text);
  if (text.starts_with("unix:") || !support::Url::Split(text).scheme.empty()) return whole;
  if (IsPort(text)) return (text.starts_with(':') ? "127.0.0.1" : "127.0.0.1:") + whole;
  if (text.starts_with('[')) return text.ends_with(']') ? whole + ":0" : whole;
  const auto colons = std::ranges::count(text, ':');
  if (colons == 0) return whole + ":0";
  return colons == 1 ? whole : "[" + whole + "]:0";  // several: IPv6 without brackets
}

StatusOr<remoting::Address> Parse(const std::string& option, std::string_view text) {
  StatusOr<remoting::Address> address = remoting::Address::Parse(WithHostAndPort(TrimAscii(text)));
  if (address.ok()) return address;
  return absl::InvalidArgumentError(option + ": " + std::string(address.status().message()));
}

}  // namespace

StatusOr<std::string> CompleteAddress(const std::string& option, std::string_view text) {
  if (TrimAscii(text).empty()) return std::string("127.0.0.1:0");
  const StatusOr<remoting::Address> address = Parse(option, text);
  if (!address.ok()) return address.status();
  return address->ToString();
}

StatusOr<std::string> CompleteAdvertised(const std::string& option, std::string_view text) {
  const std::string_view trimmed = TrimAscii(text);
  if (trimmed.empty()) return std::string();
  const StatusOr<remoting::Address> address = Parse(option, text);
  if (!address.ok()) return address.status();
  if (!IsPort(trimmed) && !address->IsWildcard()) return address->ToString();
  return absl::InvalidArgumentError(option + " is \"" + std::string(trimmed) +
                                    "\", which no other machine can dial: write HOST or HOST:PORT");
}

}  // namespace quern::internal
