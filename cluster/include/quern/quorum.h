// Says whether enough nodes of a cluster are there, for work that should not begin or continue on a small
// rest of them. Locks and elections are safe without it.
//
//   // ClusterNodeOptions::expected_members is 5, so 3 nodes are a quorum.
//   quern::Status enough = quern::WaitForQuorum(system, 30s);
//   if (!quern::HasQuorum(system)) return absl::UnavailableError("too few nodes");
//
// The members of the cluster's view count, this node included, unless they are joining or leaving. A node
// that fails counts until it is evicted. A node without a valid lease has no quorum.
//
// Thread-safe.

#ifndef QUERN_QUORUM_H_
#define QUERN_QUORUM_H_

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

class System;

// Returns the majority of `expected_members`: 1 of 1, 2 of 2 or 3, 3 of 4 or 5. For 0 it is 0.
constexpr int QuorumOf(int expected_members) {
  return expected_members > 0 ? expected_members / 2 + 1 : 0;
}

// Returns QuorumOf() the option `expected_members` of the System's node. Never waits.
int QuorumSize(System& system);

// Returns true if the node is a member, and at least QuorumSize() nodes are. Never waits.
bool HasQuorum(System& system);

// Waits until HasQuorum(). Suspends; blocks a plain thread.
//   UNAVAILABLE          `timeout` has passed, or the node has left. The message says what is missing.
//   CANCELLED            The calling actor was asked to stop.
//   FAILED_PRECONDITION  The System belongs to no cluster.
Status WaitForQuorum(System& system, Duration timeout);

}  // namespace quern

#endif  // QUERN_QUORUM_H_
