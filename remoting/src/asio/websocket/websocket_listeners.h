// The two sources of WebSocket connections: a port of the node's own, and a mount in another
// server. Executor only.

#ifndef QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_LISTENERS_H_
#define QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_LISTENERS_H_

#include <memory>

#include "asio/websocket/upgrades.h"
#include "asio/websocket/websocket_transport.h"
#include "quern/remoting/internal/address.h"

namespace quern::remoting {

// Fails as Transport::Listen() of the transport below.
StatusOr<std::unique_ptr<Listener>> ListenOnPort(const Address& url, Upgrades::Options upgrades);

// `options` has to outlive the listener. The error messages are parts of a sentence.
//   INVALID_ARGUMENT     Other nodes cannot dial `url`.
//   FAILED_PRECONDITION  `url` is not a loopback address, and that is not allowed.
//   UNAVAILABLE          The mount has a listener.
StatusOr<std::unique_ptr<Listener>> ListenOnMount(const Address& url, Upgrades::Options upgrades,
                                                  const WebSocketTransportOptions& options);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_LISTENERS_H_
