#include "carrier/network_carrier.h"

#include <map>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>

#include "carrier/datagram_path.h"
#include "carrier/link_pool.h"
#include "carrier/link_switch.h"
#include "carrier/own_network.h"
#include "quern/runtime/check.h"

namespace quern::gossip {
namespace {

using remoting::Network;

// The port that the kernel picks for TCP may be taken for UDP.
constexpr int kFreePortAttempts = 8;

constexpr Problem kUnknownChannel{
    "unknown_channel",
    "a packet that no part of this member handles was dropped; check the versions of the members",
    LogLevel::kInfo};

// Returns true if a member with these options sends and receives datagrams.
bool UsesDatagrams(const TransportOptions& options, const std::string& listen,
                   const NetworkCarrier::Parts& parts) {
  const StatusOr<MemberAddress> address = MemberAddress::Parse(listen, 0);
  const bool has_only_certificates = options.security.on() && options.security.key_file.empty();
  return parts.datagrams != nullptr && !options.streams_only && !has_only_certificates &&
         address.ok() && address->TakesDatagrams();
}

// The Network knows only the key file, which was made of the passphrases and the cluster's name.
Status ForPassphrases(const Status& status) {
  return Status(status.code(),
                absl::StrReplaceAll(status.message(), {{"the same key_file",
                                                        "the same passphrase and cluster name"}}));
}

// A name is left to the transport, which knows its addresses.
Status CheckExposure(const TransportOptions& options, const remoting::Address& listen) {
  using Kind = remoting::Address::Kind;
  const bool is_ip = listen.kind == Kind::kIpv4 || listen.kind == Kind::kIpv6;
  if (options.beyond_loopback() || !is_ip || listen.IsLoopback()) return absl::OkStatus();
  const bool lacks_brackets =
      listen.kind == Kind::kIpv6 && options.listen.find('[') == std::string::npos;
  return absl::FailedPreconditionError(
      "cannot listen on " + listen.ToString() +
      (lacks_brackets ? " (a port is written [IPV6]:PORT)" : "") +
      ": beyond loopback a member needs security.key_file (\"quern keys FILE\" makes one), "
      "passphrases or certificates; on a trusted network, set security.insecure");
}

// A certificate may be made for one name, which the handshake then has to announce.
std::string NodeNameOf(const TransportOptions& options, const remoting::ProcessId& id) {
  if (!options.security.certificate_file.empty()) {
    const auto certified = remoting::IdentityInFile(options.security.certificate_file);
    if (certified.ok() && !certified->name.empty()) return certified->name;
  }
  return absl::BytesToHexString({reinterpret_cast<const char*>(id.data()), id.size()});
}

// Returns the address for the handshake. The Network adds a missing port.
std::string AdvertisedBy(const TransportOptions& options) {
  if (options.advertise.empty()) return {};
  MemberAddress address = MemberAddress::Parse(options.advertise, 0).value();
  if (!address.is_service) address.tcp_only = false;
  return address.ToString();
}

class NetworkCarrierImpl final : public NetworkCarrier, private PacketSink {
 public:
  NetworkCarrierImpl(TransportOptions options, const Parts& parts)
      : options_(std::move(options)),
        parts_(parts),
        problems_(parts.logger),
        book_(parts.resolver, parts.clock, problems_) {}
  ~NetworkCarrierImpl() override { Stop(); }

  // Starts a Network, and then the carrier on it.
  Status Listen(Network::Options options, remoting::Transport& transport,
                std::shared_ptr<PassphraseKeyFile> keys) {
    passphrase_keys_ = std::move(keys);
    own_network_.emplace(parts_, problems_);
    if (Status started = own_network_->Start(std::move(options), transport); !started.ok()) {
      return started;
    }
    return Use(own_network_->network());
  }

  Status Use(Network& network);

  const Peer& self() const override { return self_; }
  size_t datagram_bytes_max() const override {
    return options_.datagram_bytes_max - Sealer::kOverheadBytes;
  }
  size_t packet_bytes_max() const override { return options_.wire.message_bytes_max; }
  void SetReceiver(Channel channel, Receiver* receiver) override {
    receivers_[static_cast<uint8_t>(channel)] = receiver;
  }
  void Send(const Peer& to, Channel channel, std::string_view bytes) override;
  Status SendReliable(const Peer& to, Channel channel, std::string_view bytes) override {
    return pool_->SendReliable(to, channel, bytes);
  }
  void Call(const Peer& to, Channel channel, std::string_view bytes, Duration timeout,
            OnReply done) override {
    if (passphrase_keys_ == nullptr)
      return pool_->Call(to, channel, bytes, timeout, std::move(done));
    pool_->Call(to, channel, bytes, timeout, [done = std::move(done)](StatusOr<std::string> reply) {
      done(reply.ok() ? std::move(reply) : ForPassphrases(reply.status()));
    });
  }
  void Probe(const Peer& peer, Duration timeout,
             std::function<void(remoting::ProbeResult)> done) override {
    if (!stopped_) dialler_->Probe(peer, timeout, std::move(done));
  }
  void Stop() override;

  remoting::Links& links() override { return *switch_; }
  const remoting::NodeIdentity& identity() const override { return identity_; }
  std::string bound_address() const override { return network_->bound_address(); }
  TransportStats stats() const override;

 private:
  void Deliver(uint8_t channel, const Packet& packet, Respond respond) override;
  void OnPeerReset(const Peer& peer) override;

  const TransportOptions options_;
  const Parts parts_;
  ProblemLog problems_;
  AddressBook book_;
  std::shared_ptr<PassphraseKeyFile> passphrase_keys_;  // shared by the attempts to find a port
  std::optional<OwnNetwork> own_network_;
  Network* network_ = nullptr;
  remoting::NodeIdentity identity_;
  Peer self_;
  std::optional<DatagramPath> datagrams_;
  std::optional<Dialler> dialler_;
  std::optional<LinkPool> pool_;
  std::optional<LinkSwitch> switch_;
  std::map<uint8_t, Receiver*> receivers_;
  bool stopped_ = false;
};

Status NetworkCarrierImpl::Use(Network& network) {
  network_ = &network;
  identity_ = network.identity();
  StatusOr<MemberAddress> advertised = MemberAddress::Parse(identity_.advertised_address, 0);
  if (!advertised.ok()) return advertised.status();
  if (UsesDatagrams(options_, network.bound_address(), parts_)) {
    datagrams_.emplace(DatagramPath::Parts{parts_.clock, *this, problems_},
                       Sealer::Options{.cluster = identity_.cluster_id,
                                       .self = identity_.process_id,
                                       .suite = options_.cipher,
                                       .clock_skew_max = options_.clock_skew_max});
    Status started =
        datagrams_->Start(*parts_.datagrams, network.bound_address(), options_.security.key_file);
    if (!started.ok()) return started;
  } else {
    advertised->tcp_only = true;
  }
  identity_.advertised_address = advertised->ToString();
  self_ = {identity_.advertised_address, identity_.process_id};
  dialler_.emplace(Dialler::Parts{network, parts_.executor, parts_.clock, book_, problems_,
                                  options_.connect_timeout});
  pool_.emplace(LinkPool::Parts{identity_, parts_.executor, parts_.clock, *dialler_, *this,
                                problems_, options_.idle_timeout, packet_bytes_max()});
  switch_.emplace(*network.links(), *dialler_,
                  [this](std::unique_ptr<remoting::Link> link) { pool_->Accept(std::move(link)); });
  return absl::OkStatus();
}

void NetworkCarrierImpl::Send(const Peer& to, Channel channel, std::string_view bytes) {
  QUERN_DCHECK(parts_.executor.IsCallerSerialized());
  if (stopped_) return;
  const StatusOr<MemberAddress> address = MemberAddress::Parse(to.address, 0);
  if (!datagrams_ || bytes.size() > datagram_bytes_max() || !address.ok() ||
      !address->TakesDatagrams() || dialler_->HasRoute(to.process_id)) {
    return pool_->Send(to, channel, bytes);
  }
  const auto send = [this, channel](const std::string& ip, const Peer& peer,
                                    std::string_view packet) {
    if (!datagrams_->Send(ip, peer, channel, packet)) pool_->Send(peer, channel, packet);
  };
  if (!address->NeedsLookup()) return send(address->place.ToString(), to, bytes);
  book_.Resolve(*address, [send, to, packet = std::string(bytes)](const auto& addresses) {
    if (addresses.ok()) send(addresses->front(), to, packet);
  });
}

void NetworkCarrierImpl::Stop() {
  if (std::exchange(stopped_, true)) return;
  book_.Stop();
  if (datagrams_) datagrams_->Stop();
  if (dialler_) dialler_->Stop();
  if (pool_) pool_->Stop();
  if (switch_) switch_->Stop();
  if (own_network_) own_network_->Stop();
}

TransportStats NetworkCarrierImpl::stats() const {
  const remoting::NetworkStats network = network_->stats();
  TransportStats stats{.stream_bytes_sent = network.bytes_sent,
                       .connections = network.connections,
                       .dropped = problems_.counts()};
  if (datagrams_) datagrams_->FillIn(&stats);
  return stats;
}

void NetworkCarrierImpl::Deliver(uint8_t channel, const Packet& packet, Respond respond) {
  QUERN_DCHECK(parts_.executor.IsCallerSerialized());
  const auto found = receivers_.find(channel);
  if (found == receivers_.end() || found->second == nullptr) {
    problems_.Report(kUnknownChannel, packet.from.address);
    if (respond) respond(absl::UnavailableError(self_.address + " does not serve such requests"));
    return;
  }
  if (respond) return found->second->OnCall(packet, std::move(respond));
  found->second->OnPacket(packet);
}

void NetworkCarrierImpl::OnPeerReset(const Peer& peer) {
  if (const auto name = MemberAddress::Parse(peer.address, 0); name.ok()) book_.Doubt(*name);
  for (const auto& [channel, receiver] : receivers_) {
    if (receiver != nullptr && !stopped_) receiver->OnPeerReset(peer);
  }
}

}  // namespace

remoting::AsioIo::Options IoOptionsFor(const TransportOptions& options) {
  remoting::WebSocketOptions websocket = options.wire.websocket;
  websocket.allow_clear_text |= options.security.insecure;
  // A member at rest sends a few packets per second, so polling would find nothing.
  return {.name = "quern-gossip",
          .spin = Duration::zero(),
          .beyond_loopback = options.beyond_loopback(),
          .io_threads = options.wire.io_threads,
          .sockets = options.wire.sockets,
          .websocket = websocket};
}

StatusOr<std::unique_ptr<NetworkCarrier>> NetworkCarrier::Start(const TransportOptions& options,
                                                                const std::string& cluster,
                                                                const remoting::ProcessId& id,
                                                                remoting::Transport& transport,
                                                                const Parts& parts) {
  if (Status valid = options.Validate(); !valid.ok()) return valid;
  const MemberAddress listen = MemberAddress::Parse(options.listen, 0).value();
  if (Status allowed = CheckExposure(options, listen.place); !allowed.ok()) return allowed;
  TransportOptions effective = options;
  effective.streams_only = options.streams_only || listen.tcp_only;
  effective.passphrases.clear();
  std::shared_ptr<PassphraseKeyFile> keys;
  if (!options.passphrases.empty()) {
    auto made = PassphraseKeyFile::Make(options.passphrases, cluster);
    if (!made.ok()) return made.status();
    keys = *std::move(made);
    effective.security.key_file = keys->path();
  }
  const Network::Options network{.identity = {.cluster_id = cluster,
                                              .datacenter = {},
                                              .node_id = NodeNameOf(options, id),
                                              .process_id = id,
                                              .advertised_address = AdvertisedBy(options)},
                                 .listen_address = listen.place.ToString(),
                                 .connect_timeout = options.connect_timeout,
                                 .security = effective.security,
                                 .wire = options.wire};
  for (int attempt = 1;; ++attempt) {
    auto carrier = std::make_unique<NetworkCarrierImpl>(effective, parts);
    const Status started = carrier->Listen(network, transport, keys);
    if (started.ok()) return carrier;
    const bool may_retry = listen.place.port == 0 && absl::IsUnavailable(started);
    if (!may_retry || attempt == kFreePortAttempts) return started;
  }
}

StatusOr<std::unique_ptr<NetworkCarrier>> NetworkCarrier::Attach(const TransportOptions& options,
                                                                 Network& network,
                                                                 const Parts& parts) {
  if (Status valid = options.Validate(); !valid.ok()) return valid;
  if (!options.passphrases.empty() || network.links() == nullptr) {
    return absl::InvalidArgumentError(
        "gossip on a running Network needs its links, and its security options without "
        "passphrases");
  }
  auto carrier = std::make_unique<NetworkCarrierImpl>(options, parts);
  if (Status attached = carrier->Use(network); !attached.ok()) return attached;
  return carrier;
}

}  // namespace quern::gossip
