// Judges homes and datacenters by what one node knows. Pure functions.

#ifndef QUERN_ADMIN_SRC_LOCAL_HOME_STATE_H_
#define QUERN_ADMIN_SRC_LOCAL_HOME_STATE_H_

#include <algorithm>
#include <string>

#include "quern/admin/server.h"

namespace quern::admin {

// Returns null if the node knows no datacenter of that name.
inline const datacenter::DatacenterInfo* FindDatacenter(const Membership& membership,
                                                        const std::string& name) {
  const auto found =
      std::ranges::find(membership.datacenters, name, &datacenter::DatacenterInfo::id);
  return found == membership.datacenters.end() ? nullptr : &*found;
}

// Returns true if the holder has nodes and renews its record. It may be drained.
inline bool HasLiveHolder(const Membership& membership, const datacenter::HomeInfo& home) {
  const datacenter::DatacenterInfo* holder = FindDatacenter(membership, home.holder);
  return holder != nullptr && !holder->stale &&
         holder->state != datacenter::DatacenterState::kInactive;
}

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_LOCAL_HOME_STATE_H_
