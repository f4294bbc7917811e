#include "directory/local_permit.h"

#include <algorithm>
#include <utility>

#include "directory/placement_rule.h"

namespace quern::cluster::internal {

LocalPermit::LocalPermit(const DirectoryCore& core, std::vector<bool> partitions)
    : view_(core.view), self_(core.self_member()), partitions_(std::move(partitions)) {
  for (const std::string& kind : self_->kinds) {
    // An eager grain needs DirectoryPort::OnHosted(), which runs on the executor.
    const GrainPlacement* const placement = core.port->PlacementOf(kind);
    if (placement == nullptr || placement->relocation == Relocation::kEager) continue;
    PlacementRule rule(core, kind);
    if (rule.chooser != nullptr || std::ranges::count(rule.candidates, self_) == 0) continue;
    if (rule.strategy == PlacementStrategy::kLocal) rule.candidates = {self_};
    if (rule.strategy == PlacementStrategy::kHash || rule.candidates.size() == 1) {
      hosts_[kind] = std::move(rule.candidates);
    }
  }
}

bool LocalPermit::Covers(const GrainId& id) const {
  const auto hosts = hosts_.find(id.kind);
  if (hosts == hosts_.end() || !partitions_[PartitionOf(id, *view_)]) return false;
  return hosts->second.size() == 1 || HostByHash(id, *view_, hosts->second) == self_;
}

Location LocalPermit::LocationAt(uint64_t counter) const {
  return {.peer = self_->peer(),
          .epoch = {0, view_->control_plane_incarnation, view_->version, counter},
          .is_local = true};
}

}  // namespace quern::cluster::internal
