#include "directory/local_permit.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "directory/placement_rule.h"

namespace quern::cluster::internal {
namespace {

// An eager grain needs DirectoryPort::OnHosted(), which runs on the executor.
std::set<std::string_view> LazyKinds(const DirectoryCore& core) {
  std::set<std::string_view> kinds;
  for (const Member& member : core.view->members) {
    kinds.insert(member.kinds.begin(), member.kinds.end());
  }
  for (const Member& member : core.view->members) {
    for (const KindPlacement& its : member.placements) {
      if (its.eager || its.is_actor) kinds.erase(its.kind);
    }
  }
  for (const std::string& kind : core.self_member()->kinds) {
    const GrainPlacement* const own = core.port->PlacementOf(kind);
    if (own == nullptr || own->relocation == Relocation::kEager) kinds.erase(kind);
  }
  return kinds;
}

}  // namespace

LocalPermit::LocalPermit(const DirectoryCore& core, std::vector<bool> partitions)
    : view_(core.view),
      map_(core.map),
      self_(core.self_member()),
      partitions_(std::move(partitions)),
      answered_at_(view_->members.size()) {
  for (std::atomic<Time>& time : answered_at_) time = Time::min();
  for (const Member& member : view_->members) {
    counts_loads_ |= std::ranges::count(member.placements, PlacementStrategy::kLeastLoaded,
                                        &KindPlacement::strategy) > 0;
  }
  for (const std::string_view kind : LazyKinds(core)) {
    PlacementRule rule(core, kind);
    if (rule.chooser != nullptr || rule.candidates.empty()) continue;
    const bool is_local = rule.strategy == PlacementStrategy::kLocal;
    if (is_local && std::ranges::count(rule.candidates, self_) > 0)
      rule.candidates.assign(1, self_);
    if (is_local || rule.strategy == PlacementStrategy::kHash || rule.candidates.size() == 1) {
      hosts_.emplace(kind, std::move(rule.candidates));
    }
  }
}

std::optional<LocalPermit::Plan> LocalPermit::PlanFor(const GrainId& id) const {
  const auto found = hosts_.find(id.kind);
  if (found == hosts_.end()) return std::nullopt;
  const std::vector<const Member*>& hosts = found->second;
  const Plan plan{.owner = map_.Owner(PartitionOf(id, *view_)),
                  .host = hosts.size() == 1 ? hosts.front() : HostByHash(id, *view_, hosts)};
  for (const Member* member : {plan.owner, plan.host}) {
    if (member == nullptr || member->state != MemberState::kActive) return std::nullopt;
  }
  if (counts_loads_ && plan.owner != plan.host) return std::nullopt;
  return plan;
}

std::optional<LocalActivations::Part> LocalPermit::PartIn(const GrainId& id,
                                                          const PlacementStep& step) const {
  using enum LocalActivations::Part;
  if (!hosts_.contains(id.kind)) return std::nullopt;
  const uint32_t partition = PartitionOf(id, *view_);
  const bool is_host = step.host == self_->process_id;
  if (is_host && step.epoch.counter != 0) {
    return map_.Owner(partition) != self_ ? std::optional(kHost) : std::nullopt;
  }
  if (!partitions_[partition] || (!is_host && view_->Find(step.host) == nullptr))
    return std::nullopt;
  return is_host ? kBoth : kOwner;
}

}  // namespace quern::cluster::internal
