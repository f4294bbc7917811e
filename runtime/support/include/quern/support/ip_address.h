// Tells addresses from the names of hosts, and loopback from networks. Pure functions.

#ifndef QUERN_SUPPORT_IP_ADDRESS_H_
#define QUERN_SUPPORT_IP_ADDRESS_H_

#include <string_view>

namespace quern::support {

// Returns true for what cannot be a name: "10.0.0.5", "fd00::5" and "".
inline bool LooksLikeIpAddress(std::string_view host) {
  return host.find(':') != host.npos || host.find_first_not_of("0123456789.") == host.npos;
}

// Returns true for "localhost" and the addresses of loopback, which have no brackets here.
inline bool IsLoopbackHost(std::string_view host) {
  return host == "localhost" || host == "::1" || host.starts_with("::ffff:127.") ||
         (host.starts_with("127.") && LooksLikeIpAddress(host));
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_IP_ADDRESS_H_
