// Keeps the leaders of NATS stores at their chosen sites. The oldest member of each datacenter does that.
//
// For a single thread. It looks on a thread of its own. All that it refers to must outlive it.

#ifndef QUERN_NODE_SRC_MEMBERSHIP_LEADER_KEEPER_H_
#define QUERN_NODE_SRC_MEMBERSHIP_LEADER_KEEPER_H_

#include <string>
#include <vector>

#include "control_plane/control_plane_source.h"
#include "membership/membership_keeper.h"
#include "process/alarm.h"

namespace quern::internal {

class LeaderKeeper {
 public:
  struct Store {
    ControlPlaneSource* source;  // null: the node has no such store
    cluster::ControlPlane* connection;
    std::vector<std::string> servers;
  };

  // Starts no thread if no store has leaders. The node must have joined.
  LeaderKeeper(std::vector<Store> stores, const MembershipKeeper& membership, std::string node,
               Logger& logger);

 private:
  void LookAfter(Duration delay);
  bool MayMove() const;

  std::vector<Store> stores_;
  const MembershipKeeper& membership_;
  const std::string node_;
  Logger& logger_;
  Alarm alarm_{"quern-leaders"};  // last, because its function uses the others
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_MEMBERSHIP_LEADER_KEEPER_H_
