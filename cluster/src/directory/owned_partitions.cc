#include "directory/owned_partitions.h"

#include <algorithm>
#include <utility>

#include "fault_injection.h"

namespace quern::cluster::internal {

std::vector<bool> OwnedPartitions::OnView(bool continuous, const Processes& hosts) {
  continuous = continuous && partitions_.size() == core_.view->partition_count;
  partitions_.resize(core_.view->partition_count);
  std::vector<bool> kept(partitions_.size());
  bool asks_again = false;
  for (uint32_t number = 0; number < partitions_.size(); ++number) {
    Partition& partition = partitions_[number];
    const Member* owner = core_.map.Owner(number);
    const bool owned_before =
        std::exchange(partition.owned, owner != nullptr && owner->process_id == core_.self);
    kept[number] = partition.owned && owned_before && continuous;
    if (kept[number]) {
      // Reports made in the previous view remain valid, because no other member has ordered
      // anything since. But a host that has left without its report may have forwarded tells, which
      // the others refuse only in this view.
      if (std::ranges::includes(hosts, partition.missing)) continue;
      partition.missing = hosts;
      asks_again = true;
    } else {
      partition.missing = partition.owned ? hosts : Processes();
    }
  }
  if (asks_again) SendRequests();
  return kept;
}

bool OwnedPartitions::AddReport(uint32_t partition, const remoting::ProcessId& host) {
  if (partition >= partitions_.size()) return false;
  Processes& missing = partitions_[partition].missing;
  return missing.erase(host) > 0 && missing.empty();
}

std::map<remoting::ProcessId, v1::ReportWanted> OwnedPartitions::MissingReports() const {
  std::map<remoting::ProcessId, v1::ReportWanted> wanted;
  for (uint32_t number = 0; number < partitions_.size(); ++number) {
    for (const auto& host : partitions_[number].missing) wanted[host].add_partitions(number);
  }
  return wanted;
}

// Only the owner knows what it lacks: a report may get lost, and a host that saw every view does
// not know that this owner skipped one.
void OwnedPartitions::RequestReports() {
  if (requesting_ || MissingReports().empty()) return;
  requesting_ = true;
  core_.After(core_.options.retry_max / 2, [this, version = core_.version()] {
    requesting_ = false;
    if (version == core_.version()) SendRequests();
    RequestReports();
  });
}

void OwnedPartitions::SendRequests() {
  for (auto& [host, message] : MissingReports()) {
    message.set_view_version(core_.version());
    core_.Send(core_.view->Find(host)->peer(), std::move(message));
  }
}

bool OwnedPartitions::Owns(const GrainId& id) const {
  return core_.view != nullptr && !partitions_.empty() &&
         partitions_[PartitionOf(id, *core_.view)].owned;
}

bool OwnedPartitions::Serves(uint32_t partition) const {
  return partition < partitions_.size() && partitions_[partition].owned &&
         (partitions_[partition].missing.empty() || Injected(ProtocolFault::kPlaceBeforeReports)) &&
         !core_.fenced();
}

std::vector<bool> OwnedPartitions::Complete() const {
  std::vector<bool> complete;
  complete.reserve(partitions_.size());
  for (const Partition& partition : partitions_) {
    complete.push_back(partition.owned && partition.missing.empty());
  }
  return complete;
}

void OwnedPartitions::FillStats(DirectoryStats* stats) const {
  for (const Partition& partition : partitions_) {
    stats->partitions_rebuilding += partition.missing.empty() ? 0 : 1;
  }
}

void OwnedPartitions::Reset() {
  partitions_.clear();
  requesting_ = false;
}

}  // namespace quern::cluster::internal
