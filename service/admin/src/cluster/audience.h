// Chooses the nodes and datacenters that a request goes to. The functions are pure.

#ifndef QUERN_ADMIN_SRC_CLUSTER_AUDIENCE_H_
#define QUERN_ADMIN_SRC_CLUSTER_AUDIENCE_H_

#include <string>
#include <vector>

#include "cluster/peer_calls.h"
#include "quern/admin/server.h"

namespace quern::admin {

// The fields `datacenter` and `node` of a request. Empty ones select all.
struct Selection {
  std::string datacenter{};
  std::string node{};
};

struct Audience {
  bool this_node = false;
  std::vector<Destination> others{};
};

// Returns "quern.named.lobby/main" for "lobby/main", if that is a kind of named actors and not of grains. Returns other targets
// as they are.
std::string WithFullKind(const std::string& target, const Membership& membership);

// The nodes and datacenters that a node knows.
struct Surroundings {
  const NodeFacts& self;
  Membership membership;  // without other datacenters, if the request was relayed from one

  // Moves the datacenter of DATACENTER/NODE to its own field, and fills it in for a node of the own one.
  Selection Normalize(Selection selection) const;

  // Returns all that are selected. `selection` is normalized.
  //   NOT_FOUND  There is no such datacenter or node; the message has the choices.
  StatusOr<Audience> All(const Selection& selection) const;

  // Returns one of those, which hosts `kind`: this node if it does, else the nearest.
  //   NOT_FOUND  As above, or none hosts it.
  StatusOr<Audience> HostOf(const std::string& kind, const Selection& selection,
                            const std::vector<std::string>& hosted_here) const;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_CLUSTER_AUDIENCE_H_
