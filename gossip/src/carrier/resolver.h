// An interface to DNS. The production form uses c-ares (discovery/dns_resolver.h).
//
// Executor only. `done` runs once, never inside the call, and not after the resolver's destruction.

#ifndef QUERN_GOSSIP_SRC_CARRIER_RESOLVER_H_
#define QUERN_GOSSIP_SRC_CARRIER_RESOLVER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

struct DnsRecord {
  std::string host;   // an IP address, or the target of an SRV record
  uint16_t port = 0;  // of an SRV record
};

struct DnsAnswer {
  std::vector<DnsRecord> records;  // at least one, in the order in which to try them
  Duration ttl{};
  size_t omitted = 0;  // records beyond the limit of the resolver
};

class Resolver {
 public:
  enum class Query : uint8_t { kAddresses, kServices };  // A and AAAA, or SRV
  using Done = std::function<void(StatusOr<DnsAnswer>)>;

  virtual ~Resolver() = default;

  // Looks up a name.
  //   NOT_FOUND           The name has no such records.
  //   DEADLINE_EXCEEDED   No name server has answered.
  //   UNAVAILABLE         The name servers refuse, or their answer is malformed.
  //   RESOURCE_EXHAUSTED  Too many lookups are under way.
  virtual void Lookup(Query query, const std::string& name, Done done) = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_RESOLVER_H_
