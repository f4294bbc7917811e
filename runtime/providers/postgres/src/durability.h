// The settings of a server that decide whether an acknowledged commit can be lost. A plain value.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_DURABILITY_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_DURABILITY_H_

#include "address.h"
#include "session.h"

namespace quern::postgres {

struct Durability {
  // Blocks the thread. Fails as Session::Run().
  static StatusOr<Durability> Read(Session& session);

  // Returns FAILED_PRECONDITION with the way out, if the server lacks what `address` demands.
  Status Check(const Address& address) const;

  bool syncs = true;
  bool has_only_async_standbys = false;
};

// Calls both for a new connection, if `address` demands anything. Blocks the thread.
Status CheckDurability(Connection& connection, const Address& address);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_DURABILITY_H_
