// The TLS of wss:// as a ProtocolLayer. It is the TLS of the web, which proxies speak: the server
// has a certificate for its host name, and the client has none. The TLS by which nodes know each
// other (security/) runs inside the WebSocket, from end to end.

#ifndef QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WSS_LAYER_H_
#define QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WSS_LAYER_H_

#include <memory>

#include "asio/websocket/protocol_layer.h"
#include "quern/remoting/internal/address.h"
#include "quern/remoting/websocket_options.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

// A factory of layers for one side, with its certificates. The layers may outlive it.
class WssLayers {
 public:
  virtual ~WssLayers() = default;

  virtual std::unique_ptr<ProtocolLayer> NewServer() const = 0;

  // Returns a layer that opens only if the certificate is valid for the host of `server`.
  virtual std::unique_ptr<ProtocolLayer> NewClient(const Address& server) const = 0;
};

// Read the files that the side needs.
//   INVALID_ARGUMENT     A file is missing or has other contents; the message names it.
//   FAILED_PRECONDITION  This program was built without OpenSSL.
StatusOr<std::unique_ptr<WssLayers>> LoadWssServer(const WebSocketOptions& options);
StatusOr<std::unique_ptr<WssLayers>> LoadWssClient(const WebSocketOptions& options);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WSS_LAYER_H_
