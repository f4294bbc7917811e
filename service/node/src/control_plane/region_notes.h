// The global control plane has a note for each datacenter whose home is stored in a region, or was. It keeps nodes with
// another setting from starting the grains of that home empty (docs/internals/datacenters.md). The functions block the thread.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_REGION_NOTES_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_REGION_NOTES_H_

#include <map>
#include <string>

#include "quern/cluster/control_plane.h"

namespace quern::internal {

// Returns the name under which servers keep the states of a region.
inline std::string PlaceOfRegion(const std::string& cluster, const std::string& region) {
  return cluster + ".region." + region;
}

struct RegionNotes {
  // Returns the region of each datacenter that has a note; "" stands for the global store.
  StatusOr<std::map<std::string, std::string>> Read() const;
  Status Write(const std::string& datacenter, const std::string& region) const;
  // Returns true if a region has a store, and no datacenter outside of the regions has joined under that identity.
  StatusOr<bool> OnlyRegionsHaveRun(uint64_t identity) const;

  cluster::ControlPlane& global;
  std::string cluster;
  Duration timeout;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_REGION_NOTES_H_
