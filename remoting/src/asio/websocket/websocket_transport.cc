#include "asio/websocket/websocket_transport.h"

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "asio/websocket/websocket_connection.h"
#include "asio/websocket/websocket_listeners.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/cause.h"
#include "quern/support/lifetime.h"

namespace quern::remoting {
namespace {

using StreamOrError = StatusOr<std::unique_ptr<Stream>>;

Status Cannot(std::string_view verb, const std::string& address, const Status& why) {
  return quern::internal::Reworded(
      why, "cannot " + std::string(verb) + " " + address + ": " + std::string(why.message()));
}

Status CannotListenOn(const std::string& address, const Status& why) {
  return quern::internal::WithCause(Cannot("listen on", address, why),
                                    quern::internal::ErrorCause::kOption, "listen");
}

// Omits the default port (RFC 6455, 4.1) and the zone of an IPv6 address (RFC 6874, 4).
std::string HostHeader(Address url) {
  url.host = url.host.substr(0, url.host.find('%'));
  const std::string both = url.HostAndPort();
  return url.port == Address::DefaultPort(url.scheme) ? both.substr(0, both.rfind(':')) : both;
}

class WebSocketTransport final : public Transport {
 public:
  WebSocketTransport(Transport& below, Executor& executor, WebSocketTransportOptions options)
      : below_(below),
        executor_(executor),
        options_(std::move(options)),
        tokens_({files().token_file},
                [this] { return BearerTokens::Load("websocket.token_file", files().token_file); }),
        server_tls_({files().certificate_file, files().private_key_file},
                    [this] { return LoadWssServer(files()); }),
        client_tls_({files().ca_file}, [this] { return LoadWssClient(files()); }) {}

  StatusOr<std::unique_ptr<Listener>> Listen(const std::string& address,
                                             AcceptCallback on_accept) override;
  void Connect(const std::string& address, Duration timeout, StreamEvents* events,
               std::function<void(StreamOrError)> done) override;
  StreamOrError Adopt(int descriptor, StreamEvents* events) override {
    return below_.Adopt(descriptor, events);
  }

 private:
  struct PendingDial {
    std::string address;
    StreamEvents* events;
    std::function<void(StreamOrError)> done;
    std::shared_ptr<WebSocketConnection> connection;
    Executor::TimerId timer;
    bool late = false;
  };

  const WebSocketOptions& files() const { return options_.websocket; }
  Status Prepare(Reloaded<WssLayers>* tls);
  StatusOr<WebSocketConnection::Layers> ClientLayers(const Address& url);

  void OnConnected(uint64_t id, StreamOrError stream);
  void OnTimeout(uint64_t id);
  StreamEvents* OnHandshake(uint64_t id, StreamOrError stream);
  StreamEvents* Finish(uint64_t id, StreamOrError stream);

  Transport& below_;
  Executor& executor_;
  const WebSocketTransportOptions options_;
  std::unique_ptr<WebSocketLayers> layers_;
  Reloaded<BearerTokens> tokens_;
  Reloaded<WssLayers> server_tls_;
  Reloaded<WssLayers> client_tls_;
  uint64_t last_id_ = 0;
  std::map<uint64_t, PendingDial> dials_;
  support::Lifetime lifetime_;
};

// Makes layers_, tokens_ and `tls`, which may be null, ready for use.
Status WebSocketTransport::Prepare(Reloaded<WssLayers>* tls) {
  if (layers_ == nullptr) layers_ = WebSocketLayers::New();
  if (layers_ == nullptr) return absl::ResourceExhaustedError("too many open files");
  if (Status read = tokens_.Refresh(); !read.ok()) return read;
  return tls == nullptr ? absl::OkStatus() : tls->Refresh();
}

StatusOr<std::unique_ptr<Listener>> WebSocketTransport::Listen(const std::string& address,
                                                               AcceptCallback on_accept) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  const bool mounted = options_.websocket.mount != nullptr;
  if (!mounted && Address::SchemeOf(address) == Address::Scheme::kNone) {
    return below_.Listen(address, std::move(on_accept));
  }
  const StatusOr<Address> url = Address::Parse(address);
  if (!url.ok()) return url.status();
  // The server of a mount has read the request, so any TLS has ended before it.
  auto* const tls = url->scheme == Address::Scheme::kWss && !mounted ? &server_tls_ : nullptr;
  if (const Status ready = Prepare(tls); !ready.ok()) return CannotListenOn(address, ready);
  Upgrades::Options upgrades{.below = below_,
                             .executor = executor_,
                             .layers = *layers_,
                             .tokens = tokens_,
                             .tls = tls,
                             .path = url->path,
                             .on_accept = std::move(on_accept)};
  if (!mounted) return ListenOnPort(*url, std::move(upgrades));
  auto listener = ListenOnMount(*url, std::move(upgrades), options_);
  if (!listener.ok()) return CannotListenOn(address, listener.status());
  return listener;
}

StatusOr<WebSocketConnection::Layers> WebSocketTransport::ClientLayers(const Address& url) {
  auto* const tls = url.scheme == Address::Scheme::kWss ? &client_tls_ : nullptr;
  if (const Status ready = Prepare(tls); !ready.ok()) return Cannot("reach", url.ToString(), ready);
  if (tls == nullptr && !tokens_->empty() && !url.IsLoopback() && !files().allow_clear_text) {
    return Cannot("reach", url.ToString(),
                  absl::PermissionDeniedError(
                      "ws:// would send the token of websocket.token_file in clear text: use "
                      "wss://, or accept that with QUERN_ALLOW_CLEAR_TEXT_CREDENTIALS=yes "
                      "(WebSocketOptions::allow_clear_text)"));
  }
  return WebSocketConnection::Layers{
      .websocket = layers_->NewClient(
          {.host = HostHeader(url), .path = url.path, .authorization = tokens_->Authorization()}),
      .tls = tls == nullptr ? nullptr : client_tls_->NewClient(url)};
}

void WebSocketTransport::Connect(const std::string& address, Duration timeout, StreamEvents* events,
                                 std::function<void(StreamOrError)> done) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  if (Address::SchemeOf(address) == Address::Scheme::kNone) {
    return below_.Connect(address, timeout, events, std::move(done));
  }
  const StatusOr<Address> url = Address::Parse(address);
  auto layers = url.ok() ? ClientLayers(*url) : url.status();
  if (!layers.ok()) {
    return executor_.Post(
        lifetime_.Guard([done = std::move(done), why = layers.status()] { done(why); }));
  }
  const uint64_t id = ++last_id_;
  const auto connection = std::make_shared<WebSocketConnection>(
      *std::move(layers), std::bind_front(&WebSocketTransport::OnHandshake, this, id));
  const auto timer = executor_.PostAfter(timeout, lifetime_.Guard([this, id] { OnTimeout(id); }));
  dials_.emplace(id, PendingDial{.address = address,
                                 .events = events,
                                 .done = std::move(done),
                                 .connection = connection,
                                 .timer = timer});
  below_.Connect(url->HostAndPort(), timeout, connection.get(),
                 lifetime_.Guard(std::bind_front(&WebSocketTransport::OnConnected, this, id)));
}

void WebSocketTransport::OnConnected(uint64_t id, StreamOrError stream) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  const PendingDial& dial = dials_.at(id);
  if (!stream.ok()) {
    Finish(id, std::move(stream));
  } else if (dial.late) {
    OnHandshake(id, absl::DeadlineExceededError("no answer in time"));
  } else {
    dial.connection->Start(*std::move(stream));
  }
}

// A dial below that has not ended has the same timeout, and knows the reason better.
void WebSocketTransport::OnTimeout(uint64_t id) {
  PendingDial& dial = dials_.at(id);
  dial.late = true;
  if (!dial.connection->is_connected()) return;
  OnHandshake(id, absl::DeadlineExceededError("the WebSocket handshake took too long"));
}

StreamEvents* WebSocketTransport::OnHandshake(uint64_t id, StreamOrError stream) {
  if (!stream.ok()) stream = Cannot("reach", dials_.at(id).address, stream.status());
  return Finish(id, std::move(stream));
}

StreamEvents* WebSocketTransport::Finish(uint64_t id, StreamOrError stream) {
  const PendingDial dial = std::move(dials_.extract(id).mapped());
  executor_.Cancel(dial.timer);
  dial.done(std::move(stream));
  return dial.events;
}

}  // namespace

std::unique_ptr<Transport> NewWebSocketTransport(Transport& below, Executor& executor,
                                                 WebSocketTransportOptions options) {
  return std::make_unique<WebSocketTransport>(below, executor, std::move(options));
}

}  // namespace quern::remoting
