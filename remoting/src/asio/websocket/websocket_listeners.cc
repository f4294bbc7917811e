#include "asio/websocket/websocket_listeners.h"

#include <string>
#include <utility>

#include "asio/websocket/mount_point.h"
#include "quern/remoting/internal/peer_users.h"
#include "quern/runtime/internal/cause.h"
#include "quern/support/lifetime.h"

namespace quern::remoting {
namespace {

class PortListener final : public Listener {
 public:
  PortListener(Address url, Upgrades::Options upgrades)
      : url_(std::move(url)), upgrades_(std::move(upgrades)) {}

  Status Open(Transport& below) {
    auto port = below.Listen(url_.HostAndPort(), [this](std::unique_ptr<Stream> stream) {
      return upgrades_.Accept(std::move(stream));
    });
    if (!port.ok()) return port.status();
    port_ = *std::move(port);
    return absl::OkStatus();
  }

  std::string bound_address() const override { return UrlAt(port_->bound_address()).ToString(); }

  std::string reachable_address() const override {
    const Address reachable = UrlAt(port_->reachable_address());
    // Diallers compare the certificate with the name, so the name stays.
    const bool named = url_.scheme == Address::Scheme::kWss && url_.kind == Address::Kind::kName;
    return (named ? url_.CompletedBy(reachable) : reachable).ToString();
  }

 private:
  Address UrlAt(const std::string& host_and_port) const {
    return Address::Parse(host_and_port).value_or(url_).CompletedBy(url_);
  }

  const Address url_;
  Upgrades upgrades_;
  std::unique_ptr<Listener> port_;
};

class MountListener final : public Listener {
 public:
  MountListener(const Address& url, Upgrades::Options upgrades,
                const WebSocketTransportOptions& options)
      : url_(url.ToString()),
        options_(options),
        executor_(upgrades.executor),
        upgrades_(std::move(upgrades)),
        attached_(point().Attach(std::bind_front(&MountListener::Receive, this))) {}

  ~MountListener() override {
    if (attached_) point().Detach();
  }

  bool attached() const { return attached_; }

  // The two differ, which switches proof of exit off: the server may close its port while the node
  // still runs.
  std::string bound_address() const override { return "mount:" + url_; }
  std::string reachable_address() const override { return url_; }

 private:
  MountPoint& point() const { return MountPoint::Of(*options_.websocket.mount); }

  // Runs on a thread of the server.
  Status Receive(HandedSocket socket) {
    const SocketAddress peer = PeerAddressOf(socket.fd.get());
    if (!options_.beyond_loopback && !peer.IsLocal()) {
      return absl::FailedPreconditionError("cannot take the socket of " + peer.ToString() + ": " +
                                           std::string(kNeedsKey));
    }
    if (!options_.beyond_loopback && !IsOwnUserOrRoot(PeerUsers().OfClient(socket.fd.get()))) {
      return absl::FailedPreconditionError("cannot take the socket of " + peer.ToString() +
                                           ": processes of other users need the cluster's key");
    }
    auto handed = std::make_shared<HandedSocket>(std::move(socket));  // closures are copyable
    executor_.Post(lifetime_.Guard([this, handed] { upgrades_.Adopt(std::move(*handed)); }));
    return absl::OkStatus();
  }

  const std::string url_;
  const WebSocketTransportOptions& options_;
  Executor& executor_;
  Upgrades upgrades_;
  support::Lifetime lifetime_;
  const bool attached_;  // last, because Receive() uses the others
};

}  // namespace

StatusOr<std::unique_ptr<Listener>> ListenOnPort(const Address& url, Upgrades::Options upgrades) {
  Transport& below = upgrades.below;
  auto listener = std::make_unique<PortListener>(url, std::move(upgrades));
  if (Status open = listener->Open(below); !open.ok()) return open;
  return listener;
}

StatusOr<std::unique_ptr<Listener>> ListenOnMount(const Address& url, Upgrades::Options upgrades,
                                                  const WebSocketTransportOptions& options) {
  if (url.scheme == Address::Scheme::kNone || url.port == 0 || url.IsWildcard()) {
    return absl::InvalidArgumentError(
        "with websocket.mount, write the ws://HOST:PORT/PATH at which other nodes reach the "
        "server");
  }
  if (!options.beyond_loopback && !url.IsLoopback()) {
    return quern::internal::WithCause(absl::FailedPreconditionError(std::string(kNeedsKey)),
                                      quern::internal::ErrorCause::kNeedsKey);
  }
  auto listener = std::make_unique<MountListener>(url, std::move(upgrades), options);
  if (listener->attached()) return listener;
  return absl::UnavailableError("another node listens on this mount; give each node its own");
}

}  // namespace quern::remoting
