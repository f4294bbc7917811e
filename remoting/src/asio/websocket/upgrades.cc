#include "asio/websocket/upgrades.h"

#include <utility>

#include "asio/websocket/websocket_limits.h"

namespace quern::remoting {
namespace {

std::string_view WithoutLastSlash(std::string_view path) {
  if (path.ends_with('/')) path.remove_suffix(1);
  return path;
}

}  // namespace

Upgrades::Upgrades(Options options) : options_(std::move(options)) {}

Upgrades::~Upgrades() {
  for (const auto& [id, pending] : pending_) options_.executor.Cancel(pending.timer);
}

StreamEvents* Upgrades::Accept(std::unique_ptr<Stream> stream) {
  const auto connection = Add(ServerLayers());
  connection->Start(std::move(stream));
  return connection.get();
}

void Upgrades::Adopt(HandedSocket handed) {
  if (const auto* const received = std::get_if<std::string>(&handed.state)) {
    return Adopt(std::move(handed.fd), ServerLayers(), *received);
  }
  const auto& upgraded = std::get<WebSocketMount::Upgraded>(handed.state);
  const UpgradeRequest request{
      .path = options_.path, .authorization = upgraded.authorization, .origin = upgraded.origin};
  if (Decide(request) != UpgradeAnswer::kSwitch) return;
  Adopt(std::move(handed.fd), {.websocket = options_.layers.NewUpgradedServer()},
        upgraded.read_ahead);
}

void Upgrades::Adopt(Fd fd, WebSocketConnection::Layers layers, std::string_view received) {
  const auto connection = Add(std::move(layers));
  auto stream = options_.below.Adopt(fd.get(), connection.get());
  if (!stream.ok()) return Forget(last_id_);
  fd.release();
  connection->Start(*std::move(stream), received);
}

WebSocketConnection::Layers Upgrades::ServerLayers() {
  WebSocketConnection::Layers layers;
  layers.websocket = options_.layers.NewServer(std::bind_front(&Upgrades::Decide, this));
  if (options_.tls != nullptr) {
    // A certificate and its key change one after the other; the old pair serves until both fit.
    options_.tls->Refresh().IgnoreError();
    layers.tls = (*options_.tls)->NewServer();
  }
  return layers;
}

std::shared_ptr<WebSocketConnection> Upgrades::Add(WebSocketConnection::Layers layers) {
  if (pending_.size() >= limits::kUpgradesMax) Forget(pending_.begin()->first);
  const uint64_t id = ++last_id_;
  // The function is copied, because it may destroy the listener.
  auto on_handshake = [this, id, on_accept = options_.on_accept](auto upgraded) {
    Forget(id);
    return upgraded.ok() ? on_accept(*std::move(upgraded)) : nullptr;
  };
  auto connection =
      std::make_shared<WebSocketConnection>(std::move(layers), std::move(on_handshake));
  const auto timer =
      options_.executor.PostAfter(limits::kUpgradeTimeout, [this, id] { Forget(id); });
  pending_.emplace(id, Pending{.connection = connection, .timer = timer});
  return connection;
}

UpgradeAnswer Upgrades::Decide(const UpgradeRequest& request) const {
  if (WithoutLastSlash(request.path) != WithoutLastSlash(options_.path)) {
    return UpgradeAnswer::kWrongPath;
  }
  if (!options_.tokens.Refresh().ok()) return UpgradeAnswer::kTokensUnreadable;
  if (!options_.tokens->Allow(request.authorization)) return UpgradeAnswer::kWrongToken;
  // Any web page can make a browser connect to a loopback address (RFC 6455, 10.2).
  if (options_.tokens->empty() && !request.origin.empty()) return UpgradeAnswer::kFromBrowser;
  return UpgradeAnswer::kSwitch;
}

// Releases a connection, which closes it unless it has been upgraded.
void Upgrades::Forget(uint64_t id) {
  options_.executor.Cancel(pending_.extract(id).mapped().timer);
}

}  // namespace quern::remoting
