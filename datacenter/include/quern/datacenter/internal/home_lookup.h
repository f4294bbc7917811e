// Finds the state that a HomeStateStore would grant to the next activation of a grain, by reads alone
// (docs/internals/datacenters.md). Users never include this header. Thread-safe.

#ifndef QUERN_DATACENTER_INTERNAL_HOME_LOOKUP_H_
#define QUERN_DATACENTER_INTERNAL_HOME_LOOKUP_H_

#include <cstdint>
#include <functional>

#include "quern/runtime/placement.h"
#include "quern/runtime/state_catalog.h"

namespace quern::datacenter {

struct HomeLookup {
  // Reads one record, as StateCatalog::Find() does, but blocks the thread.
  using Read = std::function<StatusOr<StoredState>(const GrainId&)>;

  // Returns the state without the marks of the home, and without an epoch. Fails as a read does.
  StatusOr<StoredState> Find(const GrainId& id) const;

  Read own;           // the store of the datacenter that serves the grain
  Read global;        // the store of all datacenters
  uint64_t term = 0;  // of the grain's home; 0 if it has none, or none yet
  GrainScope scope = GrainScope::kAutomatic;
  HomeState home_state = HomeState::kGlobalStore;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_INTERNAL_HOME_LOOKUP_H_
