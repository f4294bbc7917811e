// A Transport that adds ws:// and wss:// addresses to another one, which carries the bytes. All
// other addresses, and their streams, are those of the transport below.
//
// Connect() fails as that of the transport below, as the handshake of a WebSocketConnection, with
// INVALID_ARGUMENT for a file that cannot be used, and with PERMISSION_DENIED if the token would cross a
// network in clear text. Executor only.

#ifndef QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_TRANSPORT_H_
#define QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_TRANSPORT_H_

#include <memory>

#include "quern/remoting/transport.h"
#include "quern/remoting/websocket_options.h"
#include "quern/runtime/executor.h"

namespace quern::remoting {

struct WebSocketTransportOptions {
  WebSocketOptions websocket{};
  bool beyond_loopback = false;  // for a mount; the transport below checks all other addresses
};

// Reads no file and opens nothing before the first WebSocket. `below` and `executor` have to
// outlive the result, and the result its listeners.
std::unique_ptr<Transport> NewWebSocketTransport(Transport& below, Executor& executor,
                                                 WebSocketTransportOptions options);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_TRANSPORT_H_
