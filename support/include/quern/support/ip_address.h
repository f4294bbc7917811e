// Tells addresses from the names of hosts. A pure function.

#ifndef QUERN_SUPPORT_IP_ADDRESS_H_
#define QUERN_SUPPORT_IP_ADDRESS_H_

#include <string_view>

namespace quern::support {

// Returns true for what cannot be a name: "10.0.0.5", "fd00::5" and "".
inline bool LooksLikeIpAddress(std::string_view host) {
  return host.find(':') != host.npos || host.find_first_not_of("0123456789.") == host.npos;
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_IP_ADDRESS_H_
