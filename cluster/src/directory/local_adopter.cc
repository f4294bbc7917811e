#include "directory/local_adopter.h"

#include <utility>
#include <vector>

namespace quern::cluster::internal {

LocalAdopter::LocalAdopter(DirectoryCore& core, PartitionOwner& owner, ActivationHost& host,
                           DirectoryClient& client)
    : core_(core), owner_(owner), host_(host), client_(client) {
  core_.local->SetRoles(this);
}

LocalAdopter::~LocalAdopter() {
  Withdraw();
  core_.local->SetRoles(nullptr);
}

// These are the conditions of PartitionOwner::Place() and ActivationHost::OnActivate(), except the lease,
// which LocalActivations compares with the clock. While many callers wait, new ones must meet their limit.
void LocalAdopter::UpdatePermit() {
  if (!core_.local->enabled()) return;
  const Member* const self = core_.self_member();
  const bool may_place = self != nullptr && self->state == MemberState::kActive && !core_.frozen &&
                         !core_.retired && owner_.barrier().open() &&
                         client_.waiting() < core_.options.locates_waiting_max / 2;
  std::vector<bool> partitions = owner_.partitions().Complete();
  if (!may_place || partitions.empty()) return Withdraw();
  if (permit_ != nullptr && permit_->partitions() == partitions) return;
  permit_ = std::make_shared<const LocalPermit>(core_, std::move(partitions));
  core_.local->SetPermit(permit_);
}

void LocalAdopter::Withdraw() {
  if (std::exchange(permit_, nullptr) != nullptr) core_.local->SetPermit(nullptr);
}

void LocalAdopter::LeaveView(const View* next, const PartitionMap* map) {
  Withdraw();
  if (core_.local->owned() + core_.local->hosted() == 0) return;
  std::vector<bool> kept = owner_.partitions().Complete();
  kept.resize(core_.view->partition_count);
  for (uint32_t partition = 0; partition < kept.size(); ++partition) {
    const Member* const owner = map == nullptr ? nullptr : map->Owner(partition);
    if (owner == nullptr || owner->process_id != core_.self) kept[partition] = false;
  }
  leaves_view_ = true;
  core_.local->HandOverIf([&](const GrainId& id, const LocalActivations::Record& record) {
    if (next == nullptr) return true;
    if (record.part == LocalActivations::Part::kHost) return false;  // a report takes it
    return !kept[PartitionOf(id, *core_.view)] || next->Find(record.host) == nullptr;
  });
  leaves_view_ = false;
}

void LocalAdopter::Close() {
  Withdraw();
  core_.local->HandOverStarting();
}

void LocalAdopter::Adopt(const GrainId& id, const LocalActivations::Record& record) {
  using enum LocalActivations::Part;
  if (record.part != kOwner) host_.Adopt(id, record.epoch, record.is_active);
  // The owner would forget the entry again with the next view.
  if (record.part != kHost && !leaves_view_) owner_.Adopt(id, record);
}

void LocalAdopter::OnStarted(const GrainId& id, const Epoch& epoch,
                             const StatusOr<ActivationInfo>& info) {
  host_.OnAdoptedStarted(id, epoch, info);
}

}  // namespace quern::cluster::internal
