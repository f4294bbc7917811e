// The options of a node's admin port (docs/operate/admin.md), which serves metrics, health checks, a JSON API
// and the dashboard. A plain value.

#ifndef QUERN_ADMIN_OPTIONS_H_
#define QUERN_ADMIN_OPTIONS_H_

#include <string>
#include <vector>

namespace quern::admin {

struct Options {
  // A HOST:PORT or unix:/PATH for browsers, Prometheus and probes; empty: none. Without a host it is
  // 127.0.0.1. Other users and other machines get only the health checks without a token or a client's
  // certificate.
  std::string listen = {};
  // Also listens on an abstract Unix socket, which only this user and root may use. The program `quern`
  // finds the nodes of a machine by it. A socket file would need a folder that all users agree on,
  // and would remain after a crash.
  bool local_socket = true;
  // Allows requests that change something: ask, tell, drain, down and log levels.
  bool writable = false;
  // Each line of this file is a token. Requests to `listen` must show one of them.
  std::string token_file = {};
  // PEM files for TLS on `listen`. With `ca_file`, a client's certificate from that authority counts as
  // a token. The health checks also answer without TLS.
  std::string certificate_file = {};
  std::string private_key_file = {};
  std::string ca_file = {};
  // The proxies that end TLS for this port, as IP addresses or networks such as "10.0.0.0/24". No other
  // machine can use a token without TLS.
  std::vector<std::string> proxies = {};
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_OPTIONS_H_
