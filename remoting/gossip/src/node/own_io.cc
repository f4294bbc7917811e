#include "node/own_io.h"

#include "discovery/custom_resolver.h"
#include "discovery/dns_resolver.h"
#include "quern/gossip/internal/wait.h"

namespace quern::gossip {

StatusOr<GossipParts> OwnIo::Open(const GossipOptions& options, Logger& logger) {
  const TransportOptions& transport = options.transport;
  const MemberId id = options.id.empty() ? MemberId::Generate(SystemRandom()) : options.id;
  resolver_ = NewDnsResolver({transport.name_servers, transport.prefer_ipv6}, *io_);
  if (options.discovery.resolver != nullptr) {
    resolver_ = NewCustomResolver(options.discovery.resolver, std::move(resolver_), *io_);
  }
  if (transport.make_transport) {
    transport_ = transport.make_transport(*io_, io_->transport());
    if (transport_ == nullptr)
      return absl::InvalidArgumentError("make_transport has returned null");
  }
  // Without a key, a datagram does not prove which user has sent it.
  const bool has_udp = transport_ == nullptr && transport.beyond_loopback();
  auto carrier = NetworkCarrier::Start(transport, options.cluster, id.bytes,
                                       transport_ ? *transport_ : io_->transport(),
                                       {*io_, SystemClock(), SystemRandom(), logger, *resolver_,
                                        has_udp ? io_->datagrams() : nullptr});
  if (!carrier.ok()) return carrier.status();
  carrier_ = *std::move(carrier);

  streams_ =
      std::make_unique<remoting::Streams>(remoting::Streams::Options{.wait = SuspendOrBlock});
  streams_->Attach({carrier_->links(), carrier_->identity(), *io_, io_->transport()});
  return GossipParts{.executor = *io_,
                     .carrier = *carrier_,
                     .resolver = *resolver_,
                     .clock = SystemClock(),
                     .random = SystemRandom(),
                     .streams = streams_.get(),
                     .datagrams = io_->datagrams(),
                     .bound_address = carrier_->bound_address(),
                     .secure = transport.security.on() || !transport.passphrases.empty(),
                     .transport_stats = [this] { return carrier_->stats(); }};
}

void OwnIo::EndStreams() {
  if (streams_ == nullptr) return;
  streams_->CloseListeners();
  streams_->Detach();
}

void OwnIo::Close() {
  EndStreams();
  carrier_.reset();
  transport_.reset();
  resolver_.reset();
}

}  // namespace quern::gossip
