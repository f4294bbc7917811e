// The listings by which the check of the home rule sees every claim and every stored grain. They only read.
// For a single thread, which all functions block.

#ifndef QUERN_NODE_SRC_HOMES_HOME_STORES_H_
#define QUERN_NODE_SRC_HOMES_HOME_STORES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "home/claim_record.h"
#include "quern/cluster/internal/stored_grains.h"

namespace quern::internal {

struct HomeStores {
  // Visits all states of a kind. Null if there is no such store, or if it cannot be listed.
  using Listing =
      std::function<Status(const std::string& kind, const StateCatalog::Visitor& visit)>;

  // Returns the listings of a node's stores. `grains` must outlive them.
  static HomeStores Of(const cluster::internal::StoredGrains& grains);

  Listing own = {};
  Listing global = {};  // of the region, if the datacenter has one
};

struct StoredClaim {
  datacenter::ClaimRecord claim;
  uint64_t revision = 0;
};

using ClaimsOfKind = std::map<std::string, StoredClaim>;  // by key

// Returns the claims of a kind, or for "" of all, by kind. It skips damaged ones, which fail the calls of their grains.
StatusOr<std::map<std::string, ClaimsOfKind>> ListClaims(cluster::ControlPlane& global,
                                                         const std::string& cluster,
                                                         const std::string& kind);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_HOMES_HOME_STORES_H_
