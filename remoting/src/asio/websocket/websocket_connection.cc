#include "asio/websocket/websocket_connection.h"

#include <utility>

#include "asio/websocket/websocket_limits.h"

namespace quern::remoting {

class WebSocketConnection::UserStream final : public Stream {
 public:
  explicit UserStream(std::shared_ptr<WebSocketConnection> connection)
      : connection_(std::move(connection)),
        peer_address_(connection_->below_->peer_address()),
        local_address_(connection_->below_->local_address()) {}
  ~UserStream() override { connection_->below_.reset(); }

  void Write(std::string bytes) override { connection_->Write(bytes); }
  size_t unsent_bytes() const override {
    return connection_->is_connected() ? connection_->below_->unsent_bytes() : 0;
  }
  void Close() override { connection_->Close(); }
  std::string peer_address() const override { return peer_address_; }
  std::string local_address() const override { return local_address_; }
  std::string end_reason() const override { return connection_->end_reason_; }

 private:
  const std::shared_ptr<WebSocketConnection> connection_;
  const std::string peer_address_;
  const std::string local_address_;
};

WebSocketConnection::WebSocketConnection(Layers layers, OnHandshake on_handshake)
    : layers_(std::move(layers)), on_handshake_(std::move(on_handshake)) {}

void WebSocketConnection::Start(std::unique_ptr<Stream> below, std::string_view received) {
  below_ = std::move(below);
  OnBytes(received);
}

void WebSocketConnection::OnBytes(std::string_view bytes) {
  const auto self = shared_from_this();
  const std::string payload = Unwrap(bytes);
  if (below_->unsent_bytes() == 0) unread_pong_bytes_ = 0;
  unread_pong_bytes_ += Flush();
  if (!layers_.websocket->has_opened()) {
    handshake_bytes_ += bytes.size();
  } else if (on_handshake_) {
    Open();
  }
  if (is_connected() && !payload.empty()) events_->OnBytes(payload);
  if (!is_connected()) return;
  if (const std::optional<LayerEnd> end = ReasonToEnd()) {
    Close();
    Report(end->kind == LayerEnd::Kind::kClosed ? StreamEnd::kFin : StreamEnd::kLocal, *end);
  }
}

void WebSocketConnection::OnWritable() {
  const auto self = shared_from_this();
  unread_pong_bytes_ = 0;
  if (events_ != nullptr) events_->OnWritable();
}

void WebSocketConnection::OnEnd(StreamEnd end) {
  const auto self = shared_from_this();
  const LayerEnd reason{.why = below_->end_reason()};
  below_.reset();
  Report(end, reason);
}

std::string WebSocketConnection::Unwrap(std::string_view bytes) {
  std::string decrypted;
  if (layers_.tls != nullptr) {
    layers_.tls->Receive(bytes, &decrypted);
    bytes = decrypted;
  }
  std::string payload;
  layers_.websocket->Receive(bytes, &payload);
  return payload;
}

void WebSocketConnection::Open() {
  events_ = std::exchange(on_handshake_, nullptr)(std::make_unique<UserStream>(shared_from_this()));
  if (events_ == nullptr) Close();
}

std::optional<LayerEnd> WebSocketConnection::ReasonToEnd() const {
  if (layers_.websocket->end()) return layers_.websocket->end();
  if (layers_.tls != nullptr && layers_.tls->end()) return layers_.tls->end();
  if (handshake_bytes_ > limits::kUpgradeBytesMax) {
    return LayerEnd{.why = "its handshake is too large"};
  }
  if (unread_pong_bytes_ > limits::kUnreadPongBytesMax) {
    return LayerEnd{.why = "the peer sends pings faster than it reads the answers"};
  }
  return std::nullopt;
}

void WebSocketConnection::Report(StreamEnd how, const LayerEnd& end) {
  end_reason_ = end.why;
  if (!on_handshake_) return events_->OnEnd(how);
  if (end_reason_.empty()) {
    end_reason_ = "the connection ended during the handshake; check the scheme and the port";
  }
  const bool refused = end.kind == LayerEnd::Kind::kRefused;
  std::exchange(on_handshake_, nullptr)(refused ? absl::PermissionDeniedError(end_reason_)
                                                : absl::DeadlineExceededError(end_reason_));
}

void WebSocketConnection::Write(std::string_view payload) {
  if (!is_connected()) return;
  layers_.websocket->Send(payload);
  Flush();
}

// Writes the output of the layers, and returns its size. The request with the token stays in the
// upper layer until TLS has verified the server.
size_t WebSocketConnection::Flush() {
  const auto& [websocket, tls] = layers_;
  if (tls != nullptr && tls->has_opened()) tls->Send(websocket->TakeOutput());
  std::string bytes = (tls != nullptr ? tls : websocket)->TakeOutput();
  const size_t size = bytes.size();
  if (size > 0) below_->Write(std::move(bytes));
  return size;
}

void WebSocketConnection::Close() {
  if (!is_connected()) return;
  for (ProtocolLayer* const layer : {layers_.websocket.get(), layers_.tls.get()}) {
    if (layer == nullptr || !layer->has_opened()) continue;
    layer->Close();
    Flush();
  }
  std::exchange(below_, nullptr)->Close();
}

}  // namespace quern::remoting
