// One end of a protocol that wraps a byte stream, as a state machine without I/O. A wss://
// connection has two of them: WebSocket above TLS. One thread at a time uses it.

#ifndef QUERN_REMOTING_SRC_ASIO_WEBSOCKET_PROTOCOL_LAYER_H_
#define QUERN_REMOTING_SRC_ASIO_WEBSOCKET_PROTOCOL_LAYER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace quern::remoting {

struct LayerEnd {
  enum class Kind : uint8_t {
    kClosed,   // by the peer, properly
    kRefused,  // a token or a certificate
    kFailed,
  };

  Kind kind = Kind::kFailed;
  std::string why{};  // a part of a sentence; it never quotes the peer
};

class ProtocolLayer {
 public:
  virtual ~ProtocolLayer() = default;

  // Consumes `bytes` from the peer, and appends what they carry to `payload`.
  virtual void Receive(std::string_view bytes, std::string* payload) = 0;

  // Adds `payload`, or the protocol's last message, to the output. Both need has_opened().
  virtual void Send(std::string_view payload) = 0;
  virtual void Close() = 0;

  // Returns the bytes that have to be sent to the peer.
  virtual std::string TakeOutput() = 0;

  // Returns true once the handshake has succeeded, and also after the end.
  bool has_opened() const { return has_opened_; }
  const std::optional<LayerEnd>& end() const { return end_; }

 protected:
  void SetOpened() { has_opened_ = true; }
  void SetEnd(LayerEnd end) {
    if (!end_.has_value()) end_ = std::move(end);
  }

 private:
  bool has_opened_ = false;
  std::optional<LayerEnd> end_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_WEBSOCKET_PROTOCOL_LAYER_H_
