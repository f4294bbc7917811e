#include "registry/authorship.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quern/datacenter/registry_limits.h"

namespace quern::datacenter {
namespace {

using cluster::MemberInfo;

// Returns the active members first, then by weight up to `weight_max`, then the oldest first. Nodes of
// all versions must rank alike.
std::vector<const MemberInfo*> RankMembers(const cluster::ViewInfo& view, uint32_t weight_max) {
  std::vector<const MemberInfo*> members;
  for (const MemberInfo& member : view.members) members.push_back(&member);
  std::ranges::stable_sort(members, std::greater(), [weight_max](const MemberInfo* member) {
    return std::pair(member->active, std::min(member->gateway_weight, weight_max));
  });
  return members;
}

// A member with the weight 0 is a gateway only if all others have that weight, too.
void AddGateways(const cluster::ViewInfo& view, Authorship& author) {
  const std::vector<const MemberInfo*> members = RankMembers(view, UINT32_MAX);
  for (const MemberInfo* member : members) {
    if (!member->active || author.info.gateways.size() == kGatewaysMax) return;
    if (member->gateway_weight == 0 && members.front()->gateway_weight > 0) return;
    author.info.gateways.push_back(member->address);
    author.info.gateway_weights.push_back(member->gateway_weight);
    author.gateway_node_ids.push_back(member->node_id);
  }
}

// Where members disagree about a scope, the highest one counts, as in KindScopes.
void AddKinds(const std::vector<const MemberInfo*>& members, DatacenterInfo& info) {
  std::map<std::string, GrainScope> scopes;
  std::set<std::string> actors;
  for (const MemberInfo* member : members) {
    for (const std::string& kind : member->kinds) {
      if (scopes.try_emplace(kind, GrainScope::kAutomatic).second) info.kinds.push_back(kind);
    }
    for (const cluster::KindPlacement& placement : member->placements) {
      if (placement.is_actor) actors.insert(placement.kind);
      const auto found = scopes.find(placement.kind);
      if (found != scopes.end()) found->second = std::max(found->second, placement.scope);
    }
  }
  for (const auto& [kind, scope] : scopes) {
    switch (scope) {
      case GrainScope::kGlobal:
        info.global_kinds.push_back(kind);
        break;
      case GrainScope::kDatacenter:
        info.local_kinds.push_back(kind);
        break;
      case GrainScope::kAutomatic:
        if (!actors.contains(kind)) info.automatic_kinds.push_back(kind);
        break;
    }
  }
}

}  // namespace

Authorship AuthorshipOf(const NodeOptions& options, const cluster::ViewInfo& view) {
  Authorship author;
  author.incarnation = view.control_plane_incarnation;
  author.view_version = view.version;
  author.node_id = options.cluster.node_id;
  author.store_id = view.store_id;
  author.level = view.level;
  std::vector<const MemberInfo*> active;
  for (const MemberInfo& member : view.members) {
    author.members.push_back(member.address.process_id);
    if (member.active) active.push_back(&member);
  }
  DatacenterInfo& info = author.info;
  info.id = options.cluster.datacenter;
  info.region = options.region;
  info.zone = options.zone;
  info.store_region = options.homes.store_region;
  info.labels = options.labels;
  info.state = DatacenterState::kActive;
  info.nodes = static_cast<uint32_t>(active.size());
  info.accepted_level = std::min(options.final_level, view.level);
  info.claims_homes =
      options.homes.claims && std::ranges::all_of(view.members, &MemberInfo::knows_homes);
  AddKinds(active, info);
  AddGateways(view, author);
  return author;
}

const MemberInfo* BridgeIn(const cluster::ViewInfo& view) {
  const std::vector<const MemberInfo*> members = RankMembers(view, /*weight_max=*/1);
  const auto first = std::ranges::find_if(members, &MemberInfo::knows_homes);
  return first == members.end() ? nullptr : *first;
}

}  // namespace quern::datacenter
