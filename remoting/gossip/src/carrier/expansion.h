// Turns an address with a name into the addresses that it stands for. Executor only.

#ifndef QUERN_GOSSIP_SRC_CARRIER_EXPANSION_H_
#define QUERN_GOSSIP_SRC_CARRIER_EXPANSION_H_

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "carrier/member_address.h"
#include "carrier/resolver.h"

namespace quern::gossip {

struct Expansion {
  std::vector<std::string> addresses;  // at least one; a Transport can dial them
  Duration ttl = Duration::max();
  size_t omitted = 0;  // records beyond a limit
};

// Looks up an address that NeedsLookup(), and the targets of its SRV records. `done` runs as that of
// Resolver::Lookup(), and has its codes. A target that is not found is left out.
void Expand(const MemberAddress& address, Resolver& resolver,
            std::function<void(StatusOr<Expansion>)> done);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_EXPANSION_H_
