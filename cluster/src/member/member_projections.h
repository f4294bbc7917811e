// The parts of a Member that are shown outside the protocols. Pure functions.

#ifndef QUERN_CLUSTER_SRC_NODE_MEMBER_PROJECTIONS_H_
#define QUERN_CLUSTER_SRC_NODE_MEMBER_PROJECTIONS_H_

#include "quern/cluster/node.h"
#include "quern/cluster/view.h"

namespace quern::cluster {

// Returns the part of a member that clients need. Processes and machines are not their business.
inline Member ForClients(const Member& member) {
  Member shown;
  shown.node_id = member.node_id;
  shown.process_id = member.process_id;
  shown.incarnation = member.incarnation;
  shown.address = member.address;
  shown.state = member.state;
  shown.roles = member.roles;
  shown.kinds = member.kinds;
  shown.protocol_max = member.protocol_max;
  return shown;
}

// Returns the part that programs and higher layers see.
inline MemberInfo ForPrograms(const Member& member) {
  return {.node_id = member.node_id,
          .address = member.peer(),
          .incarnation = member.incarnation,
          .active = member.state == MemberState::kActive,
          .kinds = member.kinds,
          .drained = member.drained,
          .departs = member.departs(),
          .placements = member.placements,
          .roles = member.roles,
          .knows_homes = member.knows_homes,
          .gateway_weight = member.gateway_weight};
}

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_MEMBER_PROJECTIONS_H_
