#include "registry/copied_plane.h"

#include <algorithm>
#include <string>
#include <vector>

#include "quern/cluster/internal/running_members.h"
#include "quern/cluster/wake_event.h"
#include "quern/runtime/internal/cause.h"
#include "registry/blocking_calls.h"
#include "registry/global_mark.h"

namespace quern::datacenter {
namespace {

// The leases are watched for so many renewals if the mark lags behind the datacenter's record by more.
constexpr int kCopyRenewals = 3;

StatusOr<uint64_t> NewestLeaseRevision(const cluster::NodeOptions& node, uint64_t store_id,
                                       Duration timeout) {
  const std::string prefix = cluster::KeySpace(node.cluster_id, store_id).Prefix("lease");
  const auto leases = Await<StatusOr<std::vector<cluster::Record>>>(
      [&](auto done) { node.records->List(cluster::Table::kLease, prefix, timeout, done); });
  if (!leases.ok()) return leases.status();
  uint64_t newest = 0;
  for (const cluster::Record& lease : *leases) newest = std::max(newest, lease.revision);
  return newest;
}

// Returns true if members renew `record`, but no lease in this node's control plane.
bool AdvancesAlone(const NodeOptions& options, const v1::Datacenter& record, Duration timeout) {
  const cluster::NodeOptions& node = options.cluster;
  v1::GlobalMark mark;
  if (!Read(*node.records, cluster::Table::kLease, GlobalMarkKey(node), timeout, mark).ok() ||
      mark.lease_counter() + kCopyRenewals >= record.lease_counter()) {
    return false;
  }
  const StatusOr<uint64_t> first = NewestLeaseRevision(node, record.store_id(), timeout);
  if (!first.ok()) return false;
  for (int i = 0; i < kCopyRenewals; ++i) {
    cluster::WakeEvent().Wait(node.lease.renew_every);
    const StatusOr<uint64_t> newest = NewestLeaseRevision(node, record.store_id(), timeout);
    if (!newest.ok() || *newest > *first) return false;
  }
  cluster::v1::StoreIncarnation store;
  v1::Datacenter later;
  return ReadOwnRecord(options, timeout, store, later).ok() &&
         later.lease_counter() > record.lease_counter();
}

}  // namespace

Status CheckCopiedPlane(const NodeOptions& options) {
  const cluster::NodeOptions& node = options.cluster;
  // The start of the cluster's node refuses such options, and names them.
  if (node.records == nullptr || node.cluster_id.empty() || !node.lease.Validate().ok())
    return absl::OkStatus();
  if (node.store.id != 0) return absl::OkStatus();  // a StoreRecovery has examined it
  const Duration timeout = SaturatingMultiply(node.lease.renew_timeout, kCopyRenewals);
  cluster::v1::StoreIncarnation own;
  cluster::v1::StoreIncarnation global;
  v1::Datacenter record;
  const std::string key = cluster::StoreIncarnationKey(node.cluster_id);
  if (!Read(*node.records, cluster::Table::kControl, key, timeout, own).ok() ||
      !ReadOwnRecord(options, timeout, global, record).ok() || record.gateways().empty() ||
      record.state() == v1::Datacenter::STATE_INACTIVE) {
    return absl::OkStatus();
  }
  const auto refusal = [&](const std::string& why) {
    return WithCause(absl::FailedPreconditionError(
                         "join " + node.datacenter + ": " + why +
                         "; to try a backup, also give it a global control plane of its own"),
                     quern::internal::ErrorCause::kOption, "control_plane");
  };
  std::vector<std::string> gateways;
  for (const v1::Endpoint& gateway : record.gateways()) gateways.push_back(gateway.address());
  const Status asked = cluster::internal::CheckRunningMembers(node, gateways);
  const bool is_copy = record.store_id() == own.id();
  if (absl::IsFailedPrecondition(asked)) {
    const std::string why(asked.message());
    if (is_copy) return refusal(why);
    return WithCause(
        absl::AlreadyExistsError("join " + node.datacenter + ": another cluster at " +
                                 gateways.front() + " has the name of this datacenter: " + why),
        quern::internal::ErrorCause::kOption, "datacenter");
  }
  // With another id, the wait for the datacenter's record notices members that cannot be reached.
  if (!is_copy || !AdvancesAlone(options, record, timeout)) return absl::OkStatus();
  return refusal("nodes of this datacenter run, such as " + record.author_node_id() +
                 ", but renew no lease in this node's control plane, which may be a copy of "
                 "theirs. Give all nodes the same one, or stop the others first");
}

}  // namespace quern::datacenter
