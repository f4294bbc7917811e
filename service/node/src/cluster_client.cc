#include "quern/cluster_client.h"

#include <unistd.h>

#include <algorithm>

#include "options/default_name.h"
#include "quern/cluster/client.h"
#include "quern/cluster/delete_in_process.h"
#include "quern/erasure/internal/serve.h"
#include "quern/remoting/internal/address.h"
#include "quern/support/cause.h"
#include "wire/node_wire.h"

namespace quern {
namespace {

cluster::Balance BalanceOf(ClientBalance balance) {
  switch (balance) {
    case ClientBalance::kAtRandom:
      return cluster::Balance::kAtRandom;
    case ClientBalance::kByLoad:
      return cluster::Balance::kByLoad;
    default:
      return cluster::Balance::kByTurns;
  }
}

// Adds the way to a key if that is missing.
Status ExplainConnect(const ClusterClientOptions& options, const Status& connected) {
  const auto may_be_remote = [](const std::string& node) {
    const auto address = remoting::Address::Parse(node);
    return address.ok() && address->kind != remoting::Address::Kind::kUnix &&
           !address->IsLoopback();
  };
  const bool lacks_key = options.key_file.empty() && options.certificate_file.empty() &&
                         !options.insecure && std::ranges::any_of(options.nodes, may_be_remote);
  if (!lacks_key || absl::IsInvalidArgument(connected)) return connected;
  return Status(connected.code(), std::string(connected.message()) +
                                      "; to reach other machines, make a key for clients with "
                                      "\"quern keys\" and --role, and set key_file");
}

}  // namespace

// The client is destroyed before the System that it serves.
class ClusterClient::Impl {
 public:
  explicit Impl(ClusterClientOptions options) : options_(std::move(options)) {}
  ~Impl() {
    if (system_ != nullptr) system_->Stop();
  }
  // The threads of its parts exist only in the process that created them.
  static void operator delete(Impl* impl, std::destroying_delete_t) {
    cluster::DeleteInProcess(impl, impl->process_);
  }

  Status Connect() {
    auto system = System::Start(options_.system);
    if (!system.ok()) return system.status();
    system_ = *std::move(system);
    internal::RefuseErasures(*system_);
    cluster::ClientOptions client;
    client.cluster_id = options_.cluster;
    client.client_id = options_.name;
    client.nodes = options_.nodes;
    client.balance = BalanceOf(options_.balance);
    client.security = {.key_file = options_.key_file,
                       .certificate_file = options_.certificate_file,
                       .private_key_file = options_.private_key_file,
                       .ca_file = options_.ca_file,
                       .insecure = options_.insecure};
    client.connect_timeout = options_.connect_timeout;
    client.node_timeout = options_.node_timeout;
    client.wire = options_.wire;
    auto connected = cluster::Client::Connect(*system_, std::move(client));
    if (!connected.ok()) return ExplainConnect(options_, connected.status());
    client_ = *std::move(connected);
    wire_.Attach(client_->network(), client_->executor());
    // A stop does not cancel an offloaded function that waits for a stream.
    return system_->shutdown().On(ShutdownPhase::kBeforeActorsStop, "end the streams", [this] {
      wire_.Close();
      return absl::OkStatus();
    });
  }

  System& system() { return *system_; }
  const cluster::Client& client() const { return *client_; }
  internal::NodeWire& wire() { return wire_; }
  const std::string& name() const { return options_.name; }

 private:
  const pid_t process_ = getpid();
  const ClusterClientOptions options_;
  std::unique_ptr<System> system_;
  std::unique_ptr<cluster::Client> client_;
  internal::NodeWire wire_;
};

StatusOr<std::unique_ptr<ClusterClient>> ClusterClient::Connect(ClusterClientOptions options) {
  if (options.name.empty()) options.name = internal::DefaultName(options.certificate_file);
  if (options.system.name == SystemOptions().name) options.system.name = options.name;
  auto impl = std::make_unique<Impl>(std::move(options));
  if (Status connected = impl->Connect(); !connected.ok()) return support::WithoutCauses(connected);
  return std::unique_ptr<ClusterClient>(new ClusterClient(std::move(impl)));
}

ClusterClient::ClusterClient(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ClusterClient::~ClusterClient() = default;

System& ClusterClient::system() { return impl_->system(); }
const std::string& ClusterClient::name() const { return impl_->name(); }

std::vector<ClusterMember> ClusterClient::Members() const {
  std::vector<ClusterMember> members;
  for (const cluster::MemberInfo& member : impl_->client().Members()) {
    if (member.active) members.push_back({member.node_id, member.address.address, member.kinds});
  }
  return members;
}

StatusOr<remoting::ByteStream> ClusterClient::OpenStream(std::string_view node,
                                                         std::string_view name,
                                                         const remoting::StreamOptions& options) {
  const StatusOr<remoting::PeerAddress> peer = internal::FindNode(node, impl_->client().Members());
  if (!peer.ok()) return peer.status();
  return impl_->wire().streams().Open(*peer, name, options);
}

StatusOr<remoting::ByteStream> ClusterClient::WrapSocket(int socket,
                                                         const remoting::StreamOptions& options) {
  return impl_->wire().streams().WrapSocket(socket, options);
}

remoting::NetworkStats ClusterClient::network_stats() const { return impl_->wire().stats(); }

}  // namespace quern
