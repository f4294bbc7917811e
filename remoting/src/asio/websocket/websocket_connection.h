// One WebSocket connection: passes bytes between a stream of the transport below and the layers of
// the protocol. It is shared by a listener or a dial during the handshake, by the Stream that its
// user gets, and by its own callbacks, in which either may release it. Executor only.

#ifndef QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_CONNECTION_H_
#define QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_CONNECTION_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "asio/websocket/protocol_layer.h"
#include "quern/remoting/transport.h"

namespace quern::remoting {

class WebSocketConnection final : public StreamEvents,
                                  public std::enable_shared_from_this<WebSocketConnection> {
 public:
  struct Layers {
    std::unique_ptr<ProtocolLayer> websocket{};
    std::unique_ptr<ProtocolLayer> tls{};  // null for ws://
  };

  // Gets the outcome of the handshake once, and returns the receiver of the stream's events. The
  // error is never UNAVAILABLE, which would mean that no process listens.
  //   PERMISSION_DENIED  A token or a certificate is refused.
  //   DEADLINE_EXCEEDED  The peer was not reached for another reason.
  using OnHandshake = std::function<StreamEvents*(StatusOr<std::unique_ptr<Stream>>)>;

  WebSocketConnection(Layers layers, OnHandshake on_handshake);

  // Begins with the bytes that have been read from `below` already. May call `on_handshake`.
  void Start(std::unique_ptr<Stream> below, std::string_view received = {});

  bool is_connected() const { return below_ != nullptr; }

 private:
  class UserStream;

  void OnBytes(std::string_view bytes) override;
  void OnWritable() override;
  void OnEnd(StreamEnd end) override;

  std::string Unwrap(std::string_view bytes);
  void Open();
  std::optional<LayerEnd> ReasonToEnd() const;
  void Report(StreamEnd how, const LayerEnd& end);

  void Write(std::string_view payload);
  size_t Flush();
  void Close();

  const Layers layers_;
  OnHandshake on_handshake_;        // empty after the handshake
  std::unique_ptr<Stream> below_;   // null after the end
  StreamEvents* events_ = nullptr;  // used only while below_ is set
  size_t handshake_bytes_ = 0;
  size_t unread_pong_bytes_ = 0;  // written since the queue below was last empty
  std::string end_reason_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_CONNECTION_H_
