// Tells the queries of a System which grains may be in the stores of other datacenters.

#ifndef QUERN_DATACENTER_SRC_NODE_STORE_FACTS_H_
#define QUERN_DATACENTER_SRC_NODE_STORE_FACTS_H_

#include <utility>
#include <vector>

#include "quern/datacenter/node.h"
#include "quern/runtime/internal/foreign_stores.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/runtime/system.h"

namespace quern::datacenter {

// A datacenter that is stopped still has its store, so it counts.
inline void NoteStoreFacts(System& system, const NodeOptions& options,
                           const std::vector<DatacenterInfo>& datacenters) {
  quern::internal::ForeignStores::Facts facts{
      .shares_global_store = system.Service<quern::internal::ScheduleHomesSlot>().enabled(),
      .claims_homes = options.homes.claims};
  for (const DatacenterInfo& info : datacenters) {
    for (const std::string& kind : info.local_kinds) facts.scopes[kind] = GrainScope::kDatacenter;
    for (const std::string& kind : info.global_kinds)
      facts.scopes.try_emplace(kind, GrainScope::kGlobal);
    if (info.id == options.cluster.datacenter) continue;
    const bool is_apart = info.store_region != options.homes.store_region;
    if (is_apart || facts.datacenter.empty()) facts.datacenter = info.id;
    facts.shares_global_store &= !is_apart;
  }
  system.Service<quern::internal::ForeignStores>().Set(std::move(facts));
}

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_NODE_STORE_FACTS_H_
