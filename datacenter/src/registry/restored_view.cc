#include "registry/restored_view.h"

#include <string>

#include "base/global_plane_error.h"
#include "quern/cluster/wake_event.h"
#include "quern/runtime/random.h"
#include "registry/blocking_calls.h"

namespace quern::datacenter {
namespace {

using cluster::Table;

// A record that is in use changes within so many periods of renewal.
constexpr int kRenewalsWatched = 3;
// The last views before a crash may not have reached the record.
constexpr uint64_t kVersionsUnrecorded = 1000;

// Returns true if a member renews the record. Members that have noticed the loss have sealed the view
// by the end of this wait.
bool IsRenewed(const NodeOptions& options, Duration timeout, const v1::Datacenter& record) {
  if (record.state() == v1::Datacenter::STATE_INACTIVE) return false;
  cluster::WakeEvent().Wait(
      SaturatingMultiply(options.cluster.lease.renew_every, kRenewalsWatched));
  cluster::v1::StoreIncarnation store;
  v1::Datacenter later;
  return !ReadOwnRecord(options, timeout, store, later).ok() ||
         later.lease_counter() != record.lease_counter();
}

}  // namespace

Status CheckRestoredView(const NodeOptions& options) {
  const cluster::NodeOptions& node = options.cluster;
  // The start of the cluster's node refuses such options, and names them.
  if (node.records == nullptr || node.cluster_id.empty() || !node.lease.Validate().ok())
    return absl::OkStatus();
  const Duration timeout = SaturatingMultiply(node.lease.renew_timeout, kRenewalsWatched);
  cluster::v1::StoreIncarnation global_store;
  v1::Datacenter record;
  if (ReadOwnRecord(options, timeout, global_store, record).value_or(0) == 0)
    return absl::OkStatus();

  // The record is read first, so the view of a store that has lost nothing is not behind it.
  const std::string key = cluster::KeySpace(node.cluster_id, record.store_id()).Key("view", "main");
  cluster::v1::View view;
  const uint64_t revision = Read(*node.records, Table::kControl, key, timeout, view).value_or(0);
  const uint64_t stored = view.version();
  if (stored == 0 || stored >= record.author_view_version()) return absl::OkStatus();
  const bool is_copy = IsRenewed(options, timeout, record);

  // In a copy the view is written as it is, only to prove that the read was not stale.
  if (!is_copy) {
    view.set_version(record.author_view_version() + kVersionsUnrecorded);
    view.set_parent_id(view.id());
    view.set_id(SystemRandom().Next() | 1);
  }
  const auto result = Await<cluster::CasResult>([&](auto done) {
    node.records->Update(Table::kControl, key, view.SerializeAsString(), revision, timeout, done);
  });
  if (result.outcome != cluster::CasOutcome::kApplied) return absl::OkStatus();
  if (is_copy) {
    return BlameGlobalPlane(absl::AlreadyExistsError(
        "join " + node.datacenter + ": the running nodes of this datacenter, such as " +
        record.author_node_id() +
        ", use a newer control plane than this node; to try a backup, "
        "also give it a global control plane of its own"));
  }
  node.logger->Log(
      LogLevel::kWarn,
      "the control plane of this datacenter is an older copy; its views continue above "
      "those that the other datacenters know",
      {{"stored_view", stored}, {"next_view", view.version()}});
  return absl::OkStatus();
}

}  // namespace quern::datacenter
