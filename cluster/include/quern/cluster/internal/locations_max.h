// Fits the cache of a GrainCaller to the memory of its process. Thread-safe.

#ifndef QUERN_CLUSTER_INTERNAL_LOCATIONS_MAX_H_
#define QUERN_CLUSTER_INTERNAL_LOCATIONS_MAX_H_

#include <algorithm>
#include <cstddef>

#include "quern/cluster/call_limits.h"
#include "quern/runtime/internal/memory_pressure.h"

namespace quern::cluster::internal {

// Returns the capacity at which a LocationCache takes about a tenth of the memory that the process may use.
inline size_t LocationsMaxOf(const System& system) {
  constexpr size_t kMemoryPerLocation = 4096;
  return std::min(kLocationsMax, quern::internal::MemoryLimitOf(system) / kMemoryPerLocation);
}

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_LOCATIONS_MAX_H_
