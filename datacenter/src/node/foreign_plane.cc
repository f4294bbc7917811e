#include "node/foreign_plane.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/global_plane_error.h"
#include "home/home_memory.h"
#include "home/lease_records.h"
#include "quern/cluster/wake_event.h"
#include "registry/blocking_calls.h"

namespace quern::datacenter {
namespace {

// A lease that is in use changes within so many periods of renewal.
constexpr int kLeaseRenewalsWatched = 3;

std::vector<cluster::Record> ListLeases(const NodeOptions& options, Duration timeout) {
  const auto list = [&](auto done) {
    options.global->List(cluster::Table::kControl, LeasePrefix(options.cluster.cluster_id), timeout,
                         done);
  };
  return Await<StatusOr<std::vector<cluster::Record>>>(list).value_or(
      std::vector<cluster::Record>());
}

// Names repeat between systems, but the ids of their control planes do not.
bool IsRemembered(const v1::HomeMemory& memory, const cluster::Record& record) {
  v1::HomeLease lease;
  return lease.ParseFromString(record.value) && lease.store_id() != 0 &&
         std::ranges::count(memory.leases(), lease.store_id(), &v1::HomeLease::store_id) > 0;
}

}  // namespace

Status CheckForeignPlane(const NodeOptions& options) {
  const cluster::NodeOptions& node = options.cluster;
  // The start of the cluster's node refuses such options, and names them.
  if (node.records == nullptr || node.cluster_id.empty() || !node.lease.Validate().ok())
    return absl::OkStatus();
  const Duration timeout = SaturatingMultiply(node.lease.renew_timeout, kLeaseRenewalsWatched);
  const std::string key = HomeMemoryKey(node.cluster_id, node.datacenter);
  v1::HomeMemory memory;
  if (Read(*node.records, cluster::Table::kControl, key, timeout, memory).value_or(0) == 0)
    return absl::OkStatus();
  const std::vector<cluster::Record> before = ListLeases(options, timeout);
  const auto is_remembered = [&](const auto& record) { return IsRemembered(memory, record); };
  if (before.empty() || std::ranges::any_of(before, is_remembered)) return absl::OkStatus();

  // A younger plane may be the own one, which a new datacenter has reached first after it was emptied.
  cluster::v1::StoreIncarnation store;
  const std::string identity = cluster::StoreIncarnationKey(node.cluster_id);
  if (Read(*options.global, cluster::Table::kControl, identity, timeout, store).value_or(0) == 0 ||
      store.created_unix_ns() >= memory.written_unix_ns()) {
    return absl::OkStatus();
  }
  // One that nothing renews may be a backup from before the control planes had their present ids.
  cluster::WakeEvent().Wait(SaturatingMultiply(node.lease.renew_every, kLeaseRenewalsWatched));
  const std::vector<cluster::Record> later = ListLeases(options, timeout);
  const auto renewed = std::ranges::find_if(later, [&](const cluster::Record& record) {
    return std::ranges::count(before, record.revision, &cluster::Record::revision) == 0;
  });
  if (renewed == later.end() || std::ranges::any_of(later, is_remembered)) return absl::OkStatus();
  return BlameGlobalPlane(absl::FailedPreconditionError(
      "join " + node.datacenter +
      ": the global control plane belongs to another system, which renews " + renewed->key +
      "; give this datacenter the one that it has used before. To move it to that "
      "system for good, delete the record " +
      key + " in its own control plane"));
}

}  // namespace quern::datacenter
