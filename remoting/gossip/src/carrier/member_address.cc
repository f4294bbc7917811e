#include "carrier/member_address.h"

#include <algorithm>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/match.h>

namespace quern::gossip {
namespace {

using remoting::Address;

constexpr std::string_view kServicePrefix = "srv+";
constexpr std::string_view kTcpPrefix = "tcp://";
constexpr size_t kShownBytesMax = 80;

bool Consume(std::string_view* text, std::string_view prefix) {
  if (!absl::StartsWithIgnoreCase({text->data(), text->size()}, {prefix.data(), prefix.size()})) {
    return false;
  }
  text->remove_prefix(prefix.size());
  return true;
}

// Completes a bare port, host or IP address to "HOST:PORT".
std::string WithHostAndPort(std::string_view text, uint16_t default_port) {
  const std::string given(text);
  const std::string port = ":" + std::to_string(default_port);
  const auto colons = std::ranges::count(text, ':');
  if (!text.empty() && std::ranges::all_of(text, absl::ascii_isdigit)) return "127.0.0.1:" + given;
  if (colons == 1 && text.starts_with(':')) return "127.0.0.1" + given;
  if (colons == 0 || text.ends_with(']')) return given + port;
  return colons > 1 && !text.starts_with('[') ? "[" + given + "]" + port : given;
}

Status Refused(std::string_view text, std::string_view why) {
  return absl::InvalidArgumentError("\"" +
                                    absl::CHexEscape(std::string(text.substr(0, kShownBytesMax))) +
                                    "\" " + std::string(why));
}

}  // namespace

StatusOr<MemberAddress> MemberAddress::Parse(std::string_view text, uint16_t default_port) {
  const absl::string_view trimmed = absl::StripAsciiWhitespace({text.data(), text.size()});
  std::string_view rest(trimmed.data(), trimmed.size());
  MemberAddress address;
  address.is_service = Consume(&rest, kServicePrefix);
  address.tcp_only = Consume(&rest, kTcpPrefix);
  std::string whole(rest);
  if (Consume(&rest, "http://")) whole = "ws://" + std::string(rest);
  if (Consume(&rest, "https://")) whole = "wss://" + std::string(rest);
  const bool is_url =
      Address::SchemeOf(whole) != Address::Scheme::kNone || whole.starts_with("unix:");

  StatusOr<Address> place = Address::Parse(is_url ? whole : WithHostAndPort(whole, default_port));
  if (!place.ok() && is_url) return place.status();
  if (!place.ok() && whole.find_first_of(", ") != std::string::npos) {
    return Refused(text, "is more than one address: make each an entry of its own");
  }
  if (!place.ok()) {
    if (whole.find('@') != std::string::npos) text = "..@..";  // it may have a password
    return Refused(text,
                   "is not an address: write HOST:PORT, [IPV6]:PORT, srv+NAME or ws://HOST/PATH");
  }
  address.place = *std::move(place);
  if (address.is_service && address.place.kind != Address::Kind::kName) {
    return Refused(text, "has no name after srv+: write srv+_SERVICE._tcp.DOMAIN");
  }
  if (!address.is_service && !is_url && address.place.host == "localhost") {
    address.place.kind = Address::Kind::kIpv4;  // as remoting takes it
    address.place.host = "127.0.0.1";
  }
  return address;
}

std::string MemberAddress::ToString() const {
  std::string text(is_service ? kServicePrefix : "");
  if (IsStreamByNature()) return text + place.ToString();
  if (tcp_only) text += kTcpPrefix;
  return text + (is_service ? place.host : place.ToString());
}

}  // namespace quern::gossip
