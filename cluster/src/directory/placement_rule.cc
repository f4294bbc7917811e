#include "directory/placement_rule.h"

#include <algorithm>
#include <exception>
#include <utility>

#include <xxhash.h>

#include "quern/cluster/internal/placement_traits.h"

namespace quern::cluster::internal {

// While the nodes are replaced by a new release, the member that has joined last has its options.
PlacementRule::PlacementRule(const DirectoryCore& core, std::string_view kind) {
  const auto& placement_of = core.options.placement_of;
  const Placement fixed = placement_of ? placement_of(kind) : Placement{};
  for (const Member& member : core.view->members) {
    const KindPlacement* const announced = member.PlacementOf(kind);
    if (announced != nullptr) needs = announced->needs;
    if (!member.Hosts(kind) || !member.HasRole(fixed.role)) continue;
    if (!TakesGrains(*core.view, member, kind)) continue;
    candidates.push_back(&member);
  }
  const Member* const latest = candidates.empty() ? nullptr : candidates.back();
  if (placement_of) {
    strategy = fixed.strategy;
    needs = fixed.role.empty() ? "" : "role " + fixed.role;
  } else if (const KindPlacement* its = latest != nullptr ? latest->PlacementOf(kind) : nullptr) {
    strategy = its->strategy;
    const Member* const self = core.self_member();
    const KindPlacement* const own = self != nullptr ? self->PlacementOf(kind) : nullptr;
    if (its->chooses) chooser = own != nullptr && own->chooses ? self : latest;
  }
}

std::string PlacementRule::ToString() const {
  const std::string how = chooser != nullptr ? "by the program's own strategy"
                                             : std::string(TraitsOf(strategy).in_words);
  return "it is placed " + how + (needs.empty() ? "" : ", among the nodes with " + needs);
}

std::string PlacementRule::Role() const {
  constexpr std::string_view kRole = "role ";
  if (!needs.starts_with(kRole)) return "";
  const std::string rest = needs.substr(kRole.size());
  return rest.substr(0, rest.find(" and label "));
}

const Member* HostByHash(const GrainId& id, const View& view,
                         const std::vector<const Member*>& members) {
  const uint64_t hash = StableHash(id, view.hash_seed);
  return *std::ranges::max_element(members, {}, [hash](const Member* member) {
    const std::string& name = member->node_id;
    return std::pair(XXH3_64bits_withSeed(name.data(), name.size(), hash), member->process_id);
  });
}

StatusOr<const Member*> HostByProgram(const GrainId& id, const GrainPlacement::Choose& choose,
                                      std::vector<const Member*> members) {
  std::ranges::sort(members, {}, &Member::node_id);
  std::vector<PlacementCandidate> candidates;
  candidates.reserve(members.size());
  for (const Member* member : members) {
    candidates.push_back({member->node_id, member->roles, member->labels});
  }
  std::string wrong;
  try {
    const size_t index = choose(id, candidates);
    if (index < members.size()) return members[index];
    wrong = "has returned " + std::to_string(index) + " for " + std::to_string(members.size()) +
            " candidates";
  } catch (const std::exception& error) {
    wrong = std::string("has thrown: ") + error.what();
  } catch (...) {
    wrong = "has thrown";
  }
  return absl::FailedPreconditionError("place " + id.ToString() + ": GrainPlacement::choose " +
                                       wrong);
}

}  // namespace quern::cluster::internal
