// The WebSocket protocol (RFC 6455) as a ProtocolLayer. Each Send() is one binary message, and the
// boundaries of received messages mean nothing.
//
// Its source is the only one with Boost.Beast, which is slow to compile. This header therefore
// includes nothing from outside its folder. One thread at a time uses a factory and its layers.

#ifndef QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_LAYER_H_
#define QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_LAYER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "asio/websocket/protocol_layer.h"

namespace quern::remoting {

// The parts of an HTTP request that matter here. A missing header is empty.
struct UpgradeRequest {
  std::string_view host{};
  std::string_view path{};  // without the query
  std::string_view authorization{};
  std::string_view origin{};
};

// The HTTP status with which a server answers.
enum class UpgradeAnswer : uint16_t {
  kSwitch = 101,
  kMalformed = 400,
  kWrongToken = 401,
  kFromBrowser = 403,
  kWrongPath = 404,
  kTooLarge = 431,
  kTokensUnreadable = 503,
};

// A factory of layers, which may outlive it.
class WebSocketLayers {
 public:
  using Decide = std::function<UpgradeAnswer(const UpgradeRequest&)>;

  // Returns null if no file descriptor is available.
  static std::unique_ptr<WebSocketLayers> New();

  virtual ~WebSocketLayers() = default;

  virtual std::unique_ptr<ProtocolLayer> NewClient(const UpgradeRequest& request) = 0;
  virtual std::unique_ptr<ProtocolLayer> NewServer(Decide decide) = 0;

  // Returns the server's end of a connection whose handshake has taken place elsewhere.
  virtual std::unique_ptr<ProtocolLayer> NewUpgradedServer() = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_LAYER_H_
