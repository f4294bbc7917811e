// The arithmetic of peer leases (docs/internals/cluster.md). Pure functions.

#ifndef QUERN_CLUSTER_SRC_VIEW_VOTERS_H_
#define QUERN_CLUSTER_SRC_VIEW_VOTERS_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "quern/cluster/view.h"

namespace quern::cluster::internal {

// Returns the id by which an operator declares that this process has exited.
std::string GoneIdOf(const remoting::ProcessId& process);

// Returns the way out for an operator whose cluster waits for peer leases, for logs and errors.
inline std::string SilentMembersAdvice(const std::string& members, const std::string& ids) {
  return "if " + members + " have exited, start one node with QUERN_GONE_MEMBERS=" + ids;
}

// A member of a view, as far as peer leases are concerned.
struct Voter {
  uint64_t incarnation = 0;
  bool may_acknowledge = false;
  uint64_t view_version = 0;  // it acknowledges nothing under an older view
};

// Returns true if so many members, including the holder, give a peer lease in a view of that size.
// A single member never does: its restart on another machine would have to wait for the whole
// LeaseTimes::outage_max.
constexpr bool IsMajority(size_t count, size_t members) {
  return count >= 2 && 2 * count > members;
}

// Returns true if a majority of some view from `from_version` on may still acknowledge. `voters` are
// the members of the newest view, in its order. Each earlier view consisted of a prefix of them, and
// of members that have left since. `departed` of those may have acknowledgements that still count.
bool MayFormMajority(std::span<const Voter> voters, uint64_t from_version, size_t departed);

// Returns a number that is the same for views with the same members.
uint64_t DigestOfMembers(const View& view);

// Returns the silence after which the member's peer lease has run out, whatever others acknowledge.
Duration PeerLeaseLengthOf(const Member& member);

// Returns the time that a join with this timeout and lease may take in addition, to outwait the peer lease of
// a member with its name. Without it, a cluster that restarts on other machines would fail to start.
Duration JoinExtension(Duration timeout, Duration lease);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_VIEW_VOTERS_H_
