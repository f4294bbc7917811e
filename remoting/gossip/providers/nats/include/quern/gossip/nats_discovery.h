// Discovery through a NATS server, for programs that have one (target quern::gossip_nats). A member
// asks on a subject, and a few others answer with their addresses. The server stores nothing, needs no
// JetStream, and may fail without harm to a cluster that has formed.
//
//   quern::gossip::DiscoveryOptions discovery;
//   discovery.providers.push_back(quern::gossip::NatsDiscovery({.url = "nats://10.0.0.2:4222"}));
//
// The provider has a thread of its own. The member's stop waits for a connection attempt under way,
// for connect_timeout per address of the server.

#ifndef QUERN_GOSSIP_NATS_DISCOVERY_H_
#define QUERN_GOSSIP_NATS_DISCOVERY_H_

#include <chrono>
#include <memory>
#include <string>

#include "quern/gossip/discovery.h"

namespace quern::gossip {

struct NatsDiscoveryOptions {
  // "nats://HOST:PORT" or "tls://HOST:PORT", with "USER:PASSWORD@" or "TOKEN@" before the host if the
  // server wants that. Commas separate the servers of a NATS cluster.
  std::string url;
  std::string subject = "quern.gossip";  // a dot and the name of the cluster are appended
  std::string credentials_file{};        // a .creds file of NATS
  std::string ca_file{};                 // the authorities of the server's certificate
  Duration connect_timeout = std::chrono::seconds(2);
  // Sends credentials to a server beyond loopback that has no TLS. Otherwise such a server is refused.
  bool allow_clear_text = false;
};

std::shared_ptr<Discovery> NatsDiscovery(NatsDiscoveryOptions options);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_NATS_DISCOVERY_H_
