// Built instead of wss_layer.cc if there is no OpenSSL.

#include "asio/websocket/wss_layer.h"

namespace quern::remoting {

StatusOr<std::unique_ptr<WssLayers>> LoadWssServer(const WebSocketOptions&) {
  return absl::FailedPreconditionError(
      "wss:// needs a Quern that was built with OpenSSL (libssl-dev)");
}

StatusOr<std::unique_ptr<WssLayers>> LoadWssClient(const WebSocketOptions& options) {
  return LoadWssServer(options);
}

}  // namespace quern::remoting
