// The Resolver on c-ares. It reads /etc/hosts and /etc/resolv.conf as the C library does.

#ifndef QUERN_GOSSIP_SRC_DISCOVERY_DNS_RESOLVER_H_
#define QUERN_GOSSIP_SRC_DISCOVERY_DNS_RESOLVER_H_

#include <memory>
#include <string>
#include <vector>

#include "carrier/resolver.h"
#include "discovery/discovery_limits.h"
#include "quern/runtime/executor.h"

namespace quern::gossip {

struct DnsOptions {
  std::vector<std::string> name_servers{};  // as in TransportOptions
  bool prefer_ipv6 = false;
  Duration timeout = limits::kDnsTimeout;  // of a lookup with all its attempts
};

// Returns a resolver whose thread starts with the first lookup. Destroy it on `executor`.
std::unique_ptr<Resolver> NewDnsResolver(DnsOptions options, Executor& executor);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_DISCOVERY_DNS_RESOLVER_H_
