// A NameResolver looks up names in place of DNS, for example in a service registry: those of seeds,
// and those that members advertise. Set it as DiscoveryOptions::resolver.
//
//   struct Hosts : quern::gossip::NameResolver {
//     void LookUpAddresses(const std::string& name, Done done) override {
//       if (name != "shop.internal") return done(absl::UnimplementedError("ask DNS"));
//       done(quern::gossip::DnsAnswer{.records = {{"127.0.0.1"}}});
//     }
//   };
//   options.discovery.resolver = std::make_shared<Hosts>();
//
// The methods run on the I/O thread of each member that has the object. They must neither block nor
// use the Gossip, so move a lookup that blocks to another thread.

#ifndef QUERN_GOSSIP_NAME_RESOLVER_H_
#define QUERN_GOSSIP_NAME_RESOLVER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

struct DnsRecord {
  std::string host;   // an IP address, or the target of an SRV record: a name or an IP address
  uint16_t port = 0;  // of an SRV record
};

struct DnsAnswer {
  std::vector<DnsRecord> records;  // at least one, in the order in which to try them
  Duration ttl{};                  // then the name that a member advertises is looked up again
  size_t omitted = 0;              // records beyond the limit of the resolver
};

class NameResolver {
 public:
  // Takes the answer, of which the first 256 records count. UNIMPLEMENTED passes the question on to
  // DNS. Any other error, an exception, a malformed record or 5 s without an answer fail the lookup,
  // which is repeated later. Call it once, at any time, even after the member has stopped.
  // Thread-safe.
  using Done = std::function<void(StatusOr<DnsAnswer>)>;

  virtual ~NameResolver() = default;

  // Looks up the IP addresses of a host. It is not asked for "localhost" or the host of a WebSocket.
  virtual void LookUpAddresses(const std::string& name, Done done) = 0;

  // Looks up the hosts and ports of "srv+NAME".
  virtual void LookUpService(const std::string& /*name*/, Done done) {
    done(absl::UnimplementedError("this resolver has no services"));
  }
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_NAME_RESOLVER_H_
