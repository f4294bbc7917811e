// The members of a cluster at one version. A value type; a view that threads share is immutable.
//
//   if (const Member* coordinator = view->Coordinator()) Log(coordinator->node_id);
//
// The stored record (cluster.proto) has a random id and names its parent's. Two views with the same
// version and different ids mean that the control plane has lost writes.

#ifndef QUERN_CLUSTER_VIEW_H_
#define QUERN_CLUSTER_VIEW_H_

#include <cstdint>
#include <iosfwd>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/remoting/network.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/placement.h"

namespace quern::cluster {

enum class MemberState : uint8_t {
  kJoining,  // in the view, but not serving yet
  kActive,   // owns partitions, hosts grains
  kLeaving,  // still runs its grains, gets no new ones
};

// "joining", "active", "leaving".
std::string_view MemberStateName(MemberState state);

// The placement of a kind of grains, as a member announces it.
struct KindPlacement {
  std::string kind{};
  PlacementStrategy strategy = PlacementStrategy::kHash;
  bool chooses = false;  // the member has the program's own strategy
  std::string needs{};   // "role render, label gpu=yes": the filter of its hosts, for messages
  bool eager = false;    // Relocation::kEager
  GrainScope scope = GrainScope::kAutomatic;
  bool is_actor = false;  // the kind is spawned, and has no grains

  bool operator==(const KindPlacement&) const = default;
};

struct Member {
  std::string node_id;
  remoting::ProcessId process_id{};
  uint64_t incarnation = 0;   // version of the view in which it joined
  std::string bound_address;  // differs from `address` behind NAT, or if it is 0.0.0.0
  std::string address;        // advertised: other members connect to it
  MemberState state = MemberState::kJoining;
  std::vector<std::string> roles;
  std::vector<std::string> kinds;  // grains and actors that it hosts
  // True if members that trust connection resets may do so for this one: it trusts them itself, its
  // advertised address is the bound one, and it binds that exclusively from before the join until exit.
  bool exit_provable = false;
  uint64_t pid = 0;
  uint64_t pid_start_time = 0;
  // Identifies machine, boot and pid namespace. Pids can be compared only if all three are equal.
  std::string boot_id;
  // Other members may evict it after this much silence. Zero: not specified.
  Duration lease_length{};
  // The id of the lease record that counts. It changes whenever a lost lease is replaced.
  uint64_t lease_id = 0;
  // Identifies machine, boot and network namespace: a loopback address leads to this member only
  // from processes with the same one. Empty: unknown, as for members of older versions.
  std::string network_id{};
  bool secured = false;  // its connections need a key or certificate
  bool gossips = false;  // it takes part in gossip; members of older versions do not
  // The protocol levels that it speaks.
  uint32_t protocol_min = 0;
  uint32_t protocol_max = 0;
  std::vector<std::string> labels{};  // "key=value"
  bool drained = false;               // with kLeaving: it gives up its grains, but stays a member
  std::vector<KindPlacement> placements{};  // of the kinds that do not have the default
  Duration outage_max{};        // as in its LeaseTimes; zero for members of older versions
  bool has_peer_lease = false;  // it may serve on acknowledgements, and give them
  std::string host_name{};      // of its machine or container; empty: unknown
  bool knows_homes =
      false;  // it respects homes that fail over, as each node with a datacenter does
  uint32_t gateway_weight = 1;

  // Returns true if it is on its way out of the view.
  bool departs() const { return state == MemberState::kLeaving && !drained; }
  const KindPlacement* PlacementOf(std::string_view kind) const;  // or null
  remoting::PeerAddress peer() const { return {address, process_id}; }
  bool Hosts(std::string_view kind) const;
  bool HasRole(std::string_view role) const;

  bool operator==(const Member&) const = default;
};

// "node-1 (active) 127.0.0.1:40123#0a1b2c3d"
std::ostream& operator<<(std::ostream& out, const Member& member);

struct View {
  uint64_t version = 0;  // 0: no view yet
  uint64_t id = 0;
  uint64_t parent_id = 0;
  uint64_t control_plane_incarnation = 0;
  uint32_t partition_count = 0;
  uint64_t hash_seed = 0;
  std::vector<Member> members;  // in the order of joining
  uint32_t lowest_level = 0;    // that a former member has spoken; 0 if that is unknown

  // Returns the member, or nullptr.
  const Member* Find(const remoting::ProcessId& process) const;
  const Member* FindNode(std::string_view node_id) const;

  // Returns the active member that joined first, or nullptr if none is active.
  const Member* Coordinator() const;

  // Returns the member that speaks the fewest protocol levels, or nullptr, and its highest level.
  const Member* Oldest() const;
  uint32_t Level() const;

  bool operator==(const View&) const = default;
};

// "view 7: node-1 (active) .., node-2 (joining) .."
std::ostream& operator<<(std::ostream& out, const View& view);

// Shared, because several layers and threads read the same view.
using ViewPtr = std::shared_ptr<const View>;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_VIEW_H_
