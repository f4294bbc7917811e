// A ClusterNode gives the timeline of its admin port a place to store it, and news of other
// datacenters. Users never include this header.

#ifndef QUERN_ADMIN_INTERNAL_TIMELINE_SOURCES_H_
#define QUERN_ADMIN_INTERNAL_TIMELINE_SOURCES_H_

#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/datacenter/registry.h"
#include "quern/runtime/state_catalog.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::admin {

// The first of the two that is not null stores the timeline. Set it before the Server starts, which it
// must outlive. Without either, the timeline ends with the process.
struct TimelinePlace final : SystemService {
  explicit TimelinePlace(System& /*system*/) {}
  void Stop() override {}

  cluster::ControlPlane* plane = nullptr;
  StateCatalog* catalog = nullptr;
};

// An event of the System, with the result of Registry::All().
struct DatacentersChanged {
  std::vector<datacenter::DatacenterInfo> all;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_INTERNAL_TIMELINE_SOURCES_H_
