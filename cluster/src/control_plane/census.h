// Compares the census in a store with what a process knows of it. Pure functions.

#ifndef QUERN_CLUSTER_SRC_CONTROL_PLANE_CENSUS_H_
#define QUERN_CLUSTER_SRC_CONTROL_PLANE_CENSUS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/random.h"

namespace quern::cluster::internal {

inline constexpr char kLostWrites[] = "it has lost writes that it had acknowledged";

inline constexpr char kProbeValue[] = "probe";

// Returns the key of the census in Table::kControl, and of the probe in Table::kState.
inline std::string CensusKey(std::string_view cluster) {
  return EscapeKeyToken(cluster) + ".census";
}

// The records of Table::kControl that an audit reads. They may be stale.
struct CensusSight {
  v1::StateCensus census;  // without an id if the record is missing or corrupt
  uint64_t revision = 0;   // of that record
  v1::StoreIncarnation identity;
};

// Returns true if the store has that id, or has taken the place of that store. Each store answers to 0.
bool Answers(const v1::StateCensus& census, uint64_t id);

// Returns the census that the store should have. `known` has no id if the process knows no census.
// Every difference may come from a stale read, so only a write at the revision of `sight` proves it.
v1::StateCensus ExpectedCensus(const CensusSight& sight, const v1::StateCensus& known,
                               uint64_t pinned_id, Random& random);

// Returns true if the two are equal except for their numbers of records.
bool AgreesButForCount(v1::StateCensus a, const v1::StateCensus& b);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_CONTROL_PLANE_CENSUS_H_
