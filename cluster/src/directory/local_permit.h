// A LocalPermit names the grains whose hosts follow from one view alone, and the steps that the workers of this
// member may take for them. It also notes when each host has last taken a step. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_PERMIT_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_PERMIT_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "directory/directory_core.h"

namespace quern::cluster::internal {

class LocalPermit {
 public:
  // `partitions` are those that this member owns and has all reports on. It is in core.view.
  LocalPermit(const DirectoryCore& core, std::vector<bool> partitions);

  struct Plan {
    const Member* owner = nullptr;
    const Member* host = nullptr;
  };
  // Returns the members that place the grain for a caller here, or nothing if that needs their executors.
  std::optional<Plan> PlanFor(const GrainId& id) const;

  // Returns what this member is in the step, or nothing if the step is not its to take.
  std::optional<LocalActivations::Part> PartIn(const GrainId& id, const PlacementStep& step) const;

  // Returns an epoch of this view without a counter.
  Epoch EpochUnder(uint64_t term) const {
    return {term, view_->control_plane_incarnation, view_->version, 0};
  }
  bool IsOfThisView(const Epoch& epoch) const {
    return epoch.view_version == view_->version &&
           epoch.incarnation == view_->control_plane_incarnation;
  }

  std::atomic<Time>& AnsweredAt(const Member* host) const {
    return answered_at_[static_cast<size_t>(host - view_->members.data())];
  }

  const Member* self() const { return self_; }
  const std::vector<bool>& partitions() const { return partitions_; }

 private:
  const ViewPtr view_;
  const PartitionMap map_;
  const Member* const self_;
  const std::vector<bool> partitions_;
  // The members among which the hash chooses, by kind.
  std::map<std::string, std::vector<const Member*>, std::less<>> hosts_;
  // An owner that compares loads counts its grains by host, which LocalActivations does not.
  bool counts_loads_ = false;
  mutable std::vector<std::atomic<Time>> answered_at_;  // by the order of the view
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_PERMIT_H_
