#include "quern/datacenter/client.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "home/era.h"
#include "quern/cluster/delete_in_process.h"
#include "quern/cluster/internal/locations_max.h"
#include "quern/cluster/network_host.h"
#include "quern/cluster/option_text.h"
#include "quern/cluster/option_timeout.h"
#include "quern/cluster/process_id.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/network_seat.h"
#include "quern/runtime/system.h"
#include "registry/registry_parts.h"
#include "relay/prober.h"
#include "router/datacenter_router.h"

namespace quern::datacenter {
namespace {

// A client hosts nothing, so it refuses all messages that nodes send on their own.
class ClientHandler : public remoting::NetworkHandler {
 public:
  ClientHandler(System& system, Logger& logger) : system_(system), logger_(logger) {}

  void OnUserMessage(const remoting::NodeIdentity&, remoting::UserMessage,
                     ReplyUser reply) override {
    if (reply) reply({.status = absl::NotFoundError("a client does not host actors")});
  }
  void OnSystemMessage(const remoting::NodeIdentity&, remoting::SystemBody,
                       ReplySystem reply) override {
    if (reply) reply(absl::NotFoundError("a client does not answer requests"));
  }
  void OnSessionUp(const remoting::NodeIdentity&) override {}
  void OnSessionDown(const remoting::SessionEnd&) override {}
  void OnHigherViewVersion(const remoting::NodeIdentity&, uint64_t) override {}
  Status AdmitPeer(const remoting::NodeIdentity&) override { return absl::OkStatus(); }
  void OnUnsure(const remoting::UnsureMessages& messages) override {
    cluster::PublishUnsure(messages, system_, logger_);
  }

 private:
  System& system_;
  Logger& logger_;
};

class ClientImpl : public Client {
 public:
  ClientImpl(System& system, NetworkSeat seat, ClientOptions options,
             std::unique_ptr<remoting::AsioIo> io, std::unique_ptr<ClientHandler> handler,
             std::unique_ptr<remoting::Network> network)
      : system_(system),
        seat_(std::move(seat)),
        options_(std::move(options)),
        io_(std::move(io)),
        handler_(std::move(handler)),
        network_(std::move(network)),
        global_(*options_.global),
        registry_({.cluster_id = options_.cluster_id,
                   .lease = options_.lease.length,
                   .renew_every = options_.lease.renew_every,
                   .try_timeout = options_.lease.renew_timeout},
                  global_, *io_, *options_.clock, *options_.random, *options_.logger),
        router_({.datacenter = "",
                 .home = options_.home,
                 .own_cluster = nullptr,
                 .gateway_try_timeout = options_.lease.renew_timeout,
                 .locations_max = cluster::internal::LocationsMaxOf(system)},
                registry_, *network_, *io_, *options_.clock) {}

  ~ClientImpl() override {
    seat_.Leave();
    cluster::AwaitDelivery(*network_, *io_, *options_.logger);
    io_->Run([this] {
      registry_.parts().Stop();
      router_.Stop();
      network_->Stop();
      network_.reset();
    });
    io_->Stop();
  }
  static void operator delete(ClientImpl* client, std::destroying_delete_t) {
    cluster::DeleteInProcess(client, client->process_);
  }

  Status AwaitDatacenters() {
    const auto start = [this](const std::function<void()>& done) {
      registry_.Start();
      FollowEra();
      prober_.emplace(registry_.parts().context, *network_, "").SetScope(Prober::Scope::kUsed);
      registry_.Observe([this, done] {
        router_.scopes().OnDatacenters(registry_.All());
        if (Missing().empty()) done();
      });
    };
    if (!cluster::RunAndWait(*io_, options_.connect_timeout, start)) {
      return absl::DeadlineExceededError(
          "connect: these datacenters are not active in the global control plane:" + Missing());
    }
    system_.network_port().SetRouter(&router_);
    return absl::OkStatus();
  }

  std::vector<DatacenterInfo> Datacenters() const override { return registry_.All(); }

  Registry* registry() override { return &registry_; }

 private:
  // A client has no keeper that announces a recovery of the global control plane. Executor only.
  void FollowEra() {
    const auto executor = registry_.parts().context.executor;
    const auto on_read = [this, executor](const StatusOr<cluster::Record>& read) {
      v1::GlobalEra stored;
      if (read.ok() && stored.ParseFromString(read->value) && Era::Of(stored) != era_) {
        era_ = Era::Of(stored);
        registry_.parts().store.Reopen(era_.number);
      }
      executor->PostAfter(options_.lease.length / 4, [this] { FollowEra(); });
    };
    global_.Get(cluster::Table::kControl, EraKey(options_.cluster_id), options_.lease.renew_every,
                executor->Wrap<StatusOr<cluster::Record>>(on_read));
  }

  std::string Missing() const {
    std::string missing;
    for (const std::string& id : options_.wait_for) {
      if (!registry_.Find(id).ok()) missing += " " + id;
    }
    return missing;
  }

  const pid_t process_ = getpid();
  System& system_;
  NetworkSeat seat_;
  const ClientOptions options_;
  std::unique_ptr<remoting::AsioIo> io_;
  std::unique_ptr<ClientHandler> handler_;
  std::unique_ptr<remoting::Network> network_;
  cluster::ScopedControlPlane global_;  // its callbacks post to io_
  Registry registry_;
  DatacenterRouter router_;
  std::optional<Prober> prober_;  // created on the executor
  Era era_;                       // executor only
};

}  // namespace

StatusOr<std::unique_ptr<Client>> Client::Connect(System& system, ClientOptions options) {
  if (options.global == nullptr) {
    return absl::InvalidArgumentError(
        "client: ClientOptions::global, the global control plane, is missing");
  }
  Status valid = cluster::CheckName("client: ClientOptions::cluster_id", options.cluster_id);
  if (valid.ok()) {
    valid = cluster::CheckName("client: ClientOptions::client_id", options.client_id);
  }
  if (valid.ok()) {
    valid =
        cluster::CheckTimeout("client: ClientOptions::connect_timeout", options.connect_timeout);
  }
  if (!valid.ok()) return valid;
  if (options.logger == nullptr) options.logger = &system.logger();
  StatusOr<NetworkSeat> seat = NetworkSeat::Take(system, {.name = "client " + options.client_id});
  if (!seat.ok()) return seat.status();
  auto handler = std::make_unique<ClientHandler>(system, *options.logger);
  remoting::Network::Options network_options;
  network_options.identity.cluster_id = options.cluster_id;
  network_options.identity.node_id = options.client_id;
  network_options.identity.process_id = cluster::NewProcessId(*options.random);
  network_options.identity.role = remoting::NodeRole::kClient;
  network_options.listen_address.clear();
  network_options.logger = options.logger;
  network_options.security = options.security;
  network_options.wire = options.wire;
  auto io = cluster::StartIoFor(network_options);
  if (!io.ok()) return io.status();
  std::unique_ptr<remoting::Network> network;
  Status status;
  (*io)->Run([&] {
    auto started = remoting::Network::Start(std::move(network_options), (*io)->transport(), **io,
                                            *options.clock, *options.random, handler.get());
    status = started.status();
    if (started.ok()) network = *std::move(started);
  });
  if (!status.ok()) return status;
  auto client =
      std::make_unique<ClientImpl>(system, *std::move(seat), std::move(options), *std::move(io),
                                   std::move(handler), std::move(network));
  if (Status missing = client->AwaitDatacenters(); !missing.ok()) return missing;
  return client;
}

}  // namespace quern::datacenter
