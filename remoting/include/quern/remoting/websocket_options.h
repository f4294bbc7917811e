// Options for ws:// and wss:// addresses. Plain values.

#ifndef QUERN_REMOTING_WEBSOCKET_OPTIONS_H_
#define QUERN_REMOTING_WEBSOCKET_OPTIONS_H_

#include <string>

namespace quern::remoting {

struct WebSocketOptions {
  // A file with the bearer token that this node sends when it dials, and demands when it listens.
  std::string token_file{};
  // PEM files for wss://: what a listener presents, and the authorities that a dialler trusts
  // besides those of the system.
  std::string certificate_file{};
  std::string private_key_file{};
  std::string ca_file{};
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_WEBSOCKET_OPTIONS_H_
