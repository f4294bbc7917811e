// The events that a node publishes in System::events(), and the names of its metrics. Each node
// reports the changes that it sees itself, in the order of the views.
//
//   auto evictions = system.events().Subscribe<quern::cluster::MemberEvicted>().value();
//
// Plain values.

#ifndef QUERN_CLUSTER_EVENTS_H_
#define QUERN_CLUSTER_EVENTS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// A node has become active: it has joined, or is no longer drained. A node that joins also reports
// the nodes that it finds, and itself.
struct MemberJoined {
  std::string node;
};

// A node gets no new grains, but stays in the cluster.
struct MemberDrained {
  std::string node;
};

// A node has left on purpose.
struct MemberLeft {
  std::string node;
};

// A node has been removed, because it has crashed or was silent for its whole lease.
struct MemberEvicted {
  std::string node;
};

// Another node is the active one that has joined first.
struct CoordinatorChanged {
  std::string node;
  bool is_this_node = false;
};

enum class MoveCause : uint8_t { kJoin, kDrain, kLeave, kLoss };

// Returns "join", "drain", "leave" or "loss".
std::string_view MoveCauseName(MoveCause cause);

// A grain has ended on this node so that it can run on another; an eager one is active there. With
// kLoss, the coordinator has activated an eager grain of a node that is gone.
struct GrainMoved {
  GrainId grain;
  MoveCause cause = MoveCause::kJoin;
};

// An eager grain could not be activated on another node. That is tried again.
struct GrainMoveFailed {
  GrainId grain;
  MoveCause cause = MoveCause::kJoin;
  Status why;
};

}  // namespace quern::cluster

namespace quern::metric_names {

// Gauges: the active nodes, and the protocol level that all nodes speak.
inline constexpr std::string_view kClusterMembers = "quern_cluster_members";
inline constexpr std::string_view kEvictionsWaiting = "quern_cluster_evictions_waiting";
inline constexpr std::string_view kMembersUnreachable = "quern_cluster_members_unreachable";
inline constexpr std::string_view kClusterLevel = "quern_cluster_protocol_level";
// A counter with the label "event": joined, drained, left, evicted, coordinator.
inline constexpr std::string_view kClusterChanges = "quern_cluster_changes_total";
// A gauge: while the node serves on a peer lease, the seconds until that ends at the latest; otherwise
// 0. And a counter of the times that it has begun to.
inline constexpr std::string_view kPeerLeaseSecondsLeft = "quern_cluster_peer_lease_seconds_left";
inline constexpr std::string_view kPeerLeases = "quern_cluster_peer_leases_total";
// Counters with the label "cause", as MoveCauseName().
inline constexpr std::string_view kGrainsMoved = "quern_grains_moved_total";
inline constexpr std::string_view kGrainMovesFailed = "quern_grain_moves_failed_total";

}  // namespace quern::metric_names

#endif  // QUERN_CLUSTER_EVENTS_H_
