// An interface to DNS. The production form uses c-ares (discovery/dns_resolver.h), or asks the
// program first (discovery/custom_resolver.h).
//
// Executor only. `done` runs once, never inside the call, and not after the resolver's destruction.

#ifndef QUERN_GOSSIP_SRC_CARRIER_RESOLVER_H_
#define QUERN_GOSSIP_SRC_CARRIER_RESOLVER_H_

#include <cstdint>
#include <functional>
#include <string>

#include "quern/gossip/name_resolver.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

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
