// Options for ws:// and wss:// addresses (docs/use/transports.md). The files are read again when they
// change. Plain values.

#ifndef QUERN_REMOTING_WEBSOCKET_OPTIONS_H_
#define QUERN_REMOTING_WEBSOCKET_OPTIONS_H_

#include <memory>
#include <string>

namespace quern::remoting {

class WebSocketMount;

struct WebSocketOptions {
  // A file with one bearer token per line. This node sends the first one when it dials, and demands
  // any of them when it listens.
  std::string token_file{};
  // PEM files for wss://: the certificate that a listener presents, with its chain, and its key.
  std::string certificate_file{};
  std::string private_key_file{};
  // A PEM file with the authorities that a dialler trusts. Empty: those of the system.
  std::string ca_file{};
  // If set, a listener opens no port: an HTTP server of the program, which shares this object,
  // hands over its connections (websocket_mount.h).
  std::shared_ptr<WebSocketMount> mount{};
  // Sends the token by ws:// beyond loopback. Otherwise such a dial is refused. `insecure` implies it.
  bool allow_clear_text = false;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_WEBSOCKET_OPTIONS_H_
