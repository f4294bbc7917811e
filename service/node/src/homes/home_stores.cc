#include "homes/home_stores.h"

#include <utility>
#include <vector>

#include "homes/home_check_limits.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/internal/blocking_calls.h"

namespace quern::internal {
namespace {

// A listing reads only the kind, but is one request. If that fails, `by_pages` reads the whole table.
HomeStores::Listing ListingOfPlane(cluster::ControlPlane& plane, const std::string& cluster,
                                   HomeStores::Listing by_pages) {
  return [&plane, cluster, by_pages = std::move(by_pages)](const std::string& kind,
                                                           const StateCatalog::Visitor& visit) {
    const auto states = BlockFor<std::vector<StoredState>>(kHomeListTimeout, [&](auto done) {
      cluster::ListStoredStates(plane, cluster, kind, kHomeListTimeout, done);
    });
    if (!states.ok()) return by_pages(kind, visit);
    Status status;
    for (size_t i = 0; status.ok() && i < states->size(); ++i) status = visit((*states)[i]);
    return status;
  };
}

}  // namespace

HomeStores HomeStores::Of(const cluster::internal::StoredGrains& grains) {
  const cluster::internal::StoredGrains::Stores& stores = grains.stores();
  HomeStores listings;
  if (grains.has_own()) {
    listings.own = [&grains](const std::string& kind, const StateCatalog::Visitor& visit) {
      return grains.ForEachOwn(kind, kHomeListTimeout, visit);
    };
    if (stores.catalog == nullptr)
      listings.own = ListingOfPlane(*stores.plane, stores.cluster, listings.own);
  }
  if (grains.has_global()) {
    listings.global = [&grains](const std::string& kind, const StateCatalog::Visitor& visit) {
      return grains.ForEachGlobal(kind, kHomeListTimeout, visit);
    };
    if (stores.global_catalog == nullptr)
      listings.global = ListingOfPlane(*stores.global, stores.cluster, listings.global);
  }
  return listings;
}

StatusOr<std::map<std::string, ClaimsOfKind>> ListClaims(cluster::ControlPlane& global,
                                                         const std::string& cluster,
                                                         const std::string& kind) {
  using datacenter::ClaimRecord;
  std::map<std::string, ClaimsOfKind> kinds;
  const auto take = [&](const std::vector<cluster::Record>& records) {
    for (const cluster::Record& record : records) {
      const auto id = ClaimRecord::IdOf(cluster, record.key);
      if (!id.has_value() || (!kind.empty() && id->kind != kind)) continue;
      if (auto claim = ClaimRecord::Parse(record.value))
        kinds[id->kind][id->key] = {*std::move(claim), record.revision};
    }
  };
  const std::string prefix =
      ClaimRecord::RootOf(cluster) + (kind.empty() ? "" : "." + cluster::EscapeKeyToken(kind));
  const auto all = BlockFor<std::vector<cluster::Record>>(kHomeListTimeout, [&](auto done) {
    global.List(cluster::Table::kState, prefix, kHomeListTimeout, done);
  });
  if (all.ok()) {
    take(*all);
    return kinds;
  }
  std::string cursor;
  do {
    const auto page = BlockFor<cluster::RecordPage>(kHomeListTimeout, [&](auto done) {
      global.Scan(cluster::Table::kState, cursor, kHomeListTimeout, done);
    });
    if (!page.ok()) return page.status();
    take(page->records);
    cursor = page->cursor;
  } while (!cursor.empty());
  return kinds;
}

}  // namespace quern::internal
