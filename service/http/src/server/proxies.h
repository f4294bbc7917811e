// The addresses of the proxies that end TLS for a port. A plain value.

#ifndef QUERN_HTTP_SRC_SERVER_PROXIES_H_
#define QUERN_HTTP_SRC_SERVER_PROXIES_H_

#include <string>
#include <vector>

#include <absl/numeric/int128.h>

#include "quern/remoting/internal/socket.h"
#include "quern/runtime/status.h"

namespace quern::http {

class Proxies {
 public:
  // Parses entries such as "10.0.0.5", "10.0.0.0/24" and "fd00::/64".
  //   INVALID_ARGUMENT  An entry is none of these. The message begins with `option`.
  static StatusOr<Proxies> Parse(const std::string& option,
                                 const std::vector<std::string>& entries);

  bool Contains(const remoting::SocketAddress& peer) const;

 private:
  // IPv4 is mapped into IPv6 (RFC 4291, 2.5.5.2).
  struct Network {
    absl::uint128 address;
    absl::uint128 mask;
  };

  std::vector<Network> networks_;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_PROXIES_H_
