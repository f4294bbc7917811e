// The Carrier on real networks. Small packets are sealed datagrams. Everything else travels on links
// of a remoting::Network, which are opened on demand and closed when they are idle
// (docs/internals/wire.md).
//
// Executor only, and so is the destructor.

#ifndef QUERN_GOSSIP_SRC_CARRIER_NETWORK_CARRIER_H_
#define QUERN_GOSSIP_SRC_CARRIER_NETWORK_CARRIER_H_

#include <memory>
#include <string>

#include "carrier/carrier.h"
#include "carrier/resolver.h"
#include "quern/gossip/transport_options.h"
#include "quern/remoting/asio_io.h"
#include "quern/remoting/network.h"

namespace quern::gossip {

// Returns the options of an AsioIo that serves a carrier with these options.
remoting::AsioIo::Options IoOptionsFor(const TransportOptions& options);

class NetworkCarrier : public Carrier {
 public:
  // These must outlive the carrier.
  struct Parts {
    Executor& executor;
    Clock& clock;
    Random& random;
    Logger& logger;
    Resolver& resolver;
    remoting::DatagramTransport* datagrams = nullptr;  // null: streams only
  };

  // Starts a carrier with a Network of its own.
  //   INVALID_ARGUMENT     An option is invalid.
  //   FAILED_PRECONDITION  The address is beyond loopback, without a key or `insecure`.
  //   UNAVAILABLE          The port is taken.
  //   Other codes          A key or a certificate cannot be read.
  static StatusOr<std::unique_ptr<NetworkCarrier>> Start(const TransportOptions& options,
                                                         const std::string& cluster,
                                                         const remoting::ProcessId& id,
                                                         remoting::Transport& transport,
                                                         const Parts& parts);

  // Starts a carrier on a running Network, which must outlive it. The cluster, the id and the
  // addresses are those of the Network. Its handler and its lanes are not used. `options.security`
  // must be that of the Network. Fails as Start().
  static StatusOr<std::unique_ptr<NetworkCarrier>> Attach(const TransportOptions& options,
                                                          remoting::Network& network,
                                                          const Parts& parts);

  // Returns the links for remoting::Streams::Attach(), instead of Network::links(). They accept the
  // addresses that members advertise. Detach the Streams before Stop().
  virtual remoting::Links& links() = 0;

  virtual const remoting::NodeIdentity& identity() const = 0;
  virtual std::string bound_address() const = 0;
  virtual TransportStats stats() const = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_NETWORK_CARRIER_H_
