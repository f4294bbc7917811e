#include "server/proxies.h"

#include <arpa/inet.h>

#include <algorithm>

#include <absl/strings/numbers.h>

#include "text/text.h"

namespace quern::http {
namespace {

absl::uint128 NumberOfAddress(const in_addr& four) {
  return uint64_t{0xffff} << 32 | ntohl(four.s_addr);
}

absl::uint128 NumberOfAddress(const in6_addr& six) {
  absl::uint128 number = 0;
  for (const uint8_t byte : six.s6_addr) number = number << 8 | byte;
  return number;
}

}  // namespace

StatusOr<Proxies> Proxies::Parse(const std::string& option,
                                 const std::vector<std::string>& entries) {
  Proxies proxies;
  for (const std::string& entry : entries) {
    const size_t slash = entry.find('/');
    const std::string host = entry.substr(0, slash);
    in_addr four{};
    in6_addr six{};
    const bool is_ipv4 = ::inet_pton(AF_INET, host.c_str(), &four) == 1;
    const int width = is_ipv4 ? 32 : 128;
    int bits = width;
    if ((!is_ipv4 && ::inet_pton(AF_INET6, host.c_str(), &six) != 1) ||
        (slash != std::string::npos && !absl::SimpleAtoi(entry.substr(slash + 1), &bits)) ||
        bits < 0 || bits > width) {
      return absl::InvalidArgumentError(option + ": \"" + CleanText(entry, 100) +
                                        "\" is no IP address or network: write 10.0.0.5 or "
                                        "10.0.0.0/24");
    }
    const int free_bits = width - bits;
    proxies.networks_.push_back({is_ipv4 ? NumberOfAddress(four) : NumberOfAddress(six),
                                 free_bits == 128 ? 0 : absl::Uint128Max() << free_bits});
  }
  return proxies;
}

bool Proxies::Contains(const remoting::SocketAddress& peer) const {
  if (peer.storage.ss_family != AF_INET && peer.storage.ss_family != AF_INET6) return false;
  const absl::uint128 address =
      peer.storage.ss_family == AF_INET
          ? NumberOfAddress(reinterpret_cast<const sockaddr_in&>(peer.storage).sin_addr)
          : NumberOfAddress(reinterpret_cast<const sockaddr_in6&>(peer.storage).sin6_addr);
  return std::ranges::any_of(networks_, [&](const Network& network) {
    return ((address ^ network.address) & network.mask) == 0;
  });
}

}  // namespace quern::http
