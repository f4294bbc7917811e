#include "quern/admin/server.h"

#include <unistd.h>

#include <optional>
#include <utility>

#include <absl/strings/str_cat.h>

#include "cluster/peer_server.h"
#include "front/routes.h"
#include "quern/admin/limits.h"
#include "quern/http/limits.h"
#include "quern/runtime/logger.h"
#include "server/http_rules.h"
#include "server/http_server.h"

namespace quern::admin {
namespace {

// The program `quern` looks for these names in /proc/net/unix. Processes in different containers may have the
// same id and share their network, so a name may be taken although this process has not used it.
Status ListenLocally(http::HttpServer& http, const std::string& cluster) {
  constexpr int kNodesPerProcessMax = 256;
  constexpr size_t kClusterBytesMax = 60;
  Status listens;
  for (int number = 1; number <= kNodesPerProcessMax; ++number) {
    listens = http.ListenLocally(absl::StrCat("quern-admin/", geteuid(), "/", getpid(), "-", number,
                                              "/", cluster.substr(0, kClusterBytesMax)));
    if (!absl::IsAlreadyExists(listens)) break;
  }
  return listens;
}

Status NotOffered() {
  return absl::UnimplementedError("the program of this node does not change datacenters");
}

}  // namespace

Status Host::BeginDatacenterDrain(const std::string&, const std::string&) { return NotOffered(); }
Status Host::AwaitDatacenterDrain(const std::string&, Duration) { return NotOffered(); }
Status Host::UndrainDatacenter(const std::string&) { return NotOffered(); }
Status Host::LabelDatacenter(const std::string&, const std::vector<std::string>&) {
  return NotOffered();
}

Status Host::Down(const std::string&, bool) {
  return absl::UnimplementedError("the program of this node does not offer to remove nodes");
}

class Server::Impl {
 public:
  Impl(System& system, remoting::Streams& streams, Host& host, NodeFacts facts,
       const Options& options, std::unique_ptr<Access> access)
      : node_(system, host, std::move(facts), options.writable),
        api_(node_, streams),
        routes_(node_, api_, std::move(access)),
        http_(std::in_place,
              http::HttpServerOptions{.name = "the admin port",
                                      .prefix = "admin",
                                      .body_bytes_max = kBodyBytesMax,
                                      .connections_max = kConnectionsMax,
                                      .idle_timeout = kHttpPatience,
                                      .has_optional_tls = true},
              system.logger(), [this](http::HttpRequest request, http::Respond respond) {
                routes_.Handle(std::move(request), std::move(respond));
              }) {}
  ~Impl() { Stop(); }

  Status Start(remoting::Streams& streams, const Options& options);
  const std::string& address() const { return address_; }

 private:
  Status AddShutdownHooks();
  void Stop();

  LocalNode node_;
  ClusterApi api_;
  Routes routes_;
  std::optional<http::HttpServer> http_;
  std::optional<PeerServer> peers_;
  std::string address_;
};

Status Server::Impl::Start(remoting::Streams& streams, const Options& options) {
  Logger& logger = node_.system.logger();
  if (!options.listen.empty()) {
    StatusOr<std::string> bound = http_->Listen(ListenOptionsOf(options));
    if (!bound.ok()) return bound.status();
    address_ = *std::move(bound);
  }
  // The node starts all the same, because its probes need the port.
  if (http_->is_on_network() && !options.token_file.empty() && options.certificate_file.empty() &&
      options.proxies.empty()) {
    logger.Log(LogLevel::kWarn, "the admin port refuses tokens from other machines without TLS",
               {{"advice", http::AdviceOnClearText("admin")}});
  }
  // Programs that are older than the admin port must start where a sandbox forbids such sockets.
  if (Status local =
          options.local_socket ? ListenLocally(*http_, node_.facts.cluster) : absl::OkStatus();
      !local.ok()) {
    logger.Log(LogLevel::kWarn,
               "the program quern will not find this node, because it has no local socket",
               {{"why", local.ToString()}});
  }
  StatusOr<remoting::StreamListener> listener = streams.Listen(kStreamName);
  if (!listener.ok()) return listener.status();
  peers_.emplace(*std::move(listener), api_);
  if (Status started = http_->Start(); !started.ok()) return started;
  if (!address_.empty()) {
    const char* const scheme = address_.starts_with("unix:")      ? ""
                               : options.certificate_file.empty() ? "http://"
                                                                  : "https://";
    logger.Log(LogLevel::kInfo, "the admin port listens",
               {{"url", scheme + address_}, {"writable", options.writable}});
  }
  return AddShutdownHooks();
}

Status Server::Impl::AddShutdownHooks() {
  Shutdown& shutdown = node_.system.shutdown();
  Status added = shutdown.On(ShutdownPhase::kBeforeStop, "fail the readiness check", [this] {
    node_.health.SetStopping();
    return absl::OkStatus();
  });
  added.Update(shutdown.On(ShutdownPhase::kAfterActorsStop, "close the admin port", [this] {
    Stop();
    return absl::OkStatus();
  }));
  return added;
}

void Server::Impl::Stop() {
  if (http_.has_value()) http_->Stop();
  routes_.Stop();  // its threads hold connections
  http_.reset();
  peers_.reset();
}

StatusOr<std::unique_ptr<Server>> Server::Start(System& system, remoting::Streams& streams,
                                                Host& host, NodeFacts facts,
                                                const Options& options) {
  StatusOr<std::unique_ptr<Access>> access = Access::Load(options);
  if (!access.ok()) return access.status();
  auto impl =
      std::make_unique<Impl>(system, streams, host, std::move(facts), options, *std::move(access));
  if (Status started = impl->Start(streams, options); !started.ok()) return started;
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Server::~Server() = default;

const std::string& Server::address() const { return impl_->address(); }

}  // namespace quern::admin
