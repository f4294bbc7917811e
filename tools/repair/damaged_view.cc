// A damaged view is not rebuilt, because no record proves that a list of members is complete. The cluster
// begins a new incarnation instead, as after lost writes (quern/cluster/store_recovery.h).

#include <algorithm>
#include <chrono>
#include <optional>

#include "control_plane/census.h"
#include "quern/cluster/internal/record_classes.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/limits.h"
#include "recovery/closed_record.h"
#include "tools/repair/damage.h"
#include "view/view_record.h"

namespace quern::tools {
namespace {

using cluster::Record;
using quern::internal::ReadControl;
using quern::internal::WriteControl;

constexpr Duration kRenewalPollEvery = std::chrono::milliseconds(100);
constexpr int kCensusTriesMax = 5;  // the nodes write it, too

// Returns true as soon as a member renews its lease, and false after a lease without that.
StatusOr<bool> AwaitRenewal(const ExaminedPlane& in) {
  const std::string prefix = cluster::KeySpace(in.cluster, in.identity.id).Prefix("lease");
  const Time deadline = TimeAfter(SystemClock().Now(), in.lease);
  for (std::optional<uint64_t> first;; quern::internal::PauseThread(kRenewalPollEvery)) {
    const auto leases = RecordsUnder(in.plane, cluster::Table::kLease, prefix);
    if (!leases.ok()) return leases.status();
    uint64_t latest = 0;
    for (const Record& record : *leases) {
      cluster::v1::Lease lease;
      // The lease of a node that only tries to join has no incarnation.
      if (!lease.ParseFromString(record.value) || lease.incarnation() == 0) continue;
      if (lease.state() == cluster::v1::Lease::STATE_LIVE)
        latest = std::max(latest, record.revision);
    }
    if (latest > first.value_or(latest)) return true;
    if (SystemClock().Now() >= deadline) return false;
    first = first.value_or(latest);
  }
}

// Keeps the census from taking the next incarnation for a loss of states. An earlier loss stays.
Status AnnounceIncarnation(const ExaminedPlane& in) {
  Status written;
  for (int tries = 0; tries < kCensusTriesMax; ++tries) {
    StatusOr<Record> record =
        ReadControl(in.plane, cluster::internal::CensusKey(in.cluster), kStoreCallTimeout);
    cluster::v1::StateCensus census;
    if (!record.ok() || !census.ParseFromString(record->value) || census.id() == 0 ||
        std::max<uint64_t>(census.incarnation(), 1) != in.identity.number) {
      return record.status();
    }
    census.set_incarnation(in.identity.number + 1);
    record->value = census.SerializeAsString();
    written = WriteControl(in.plane, *record, kStoreCallTimeout);
    if (written.ok()) break;
  }
  return written;
}

// Takes the first step of a recovery. The next node that starts takes the others.
Status CloseIdentity(const ExaminedPlane& in) {
  StatusOr<Record> record =
      ReadControl(in.plane, cluster::StoreIncarnationKey(in.cluster), kStoreCallTimeout);
  if (!record.ok()) return record.status();
  cluster::v1::StoreIncarnation stored;
  if (!stored.ParseFromString(record->value) || stored.id() != in.identity.id) {
    return absl::AbortedError("the control plane has changed meanwhile");
  }
  const auto closed = cluster::internal::ClosedRecordFor(
      {.identity = in.identity, .lease_length = in.lease}, SystemRandom());
  record->value = cluster::internal::Covering(stored, closed).SerializeAsString();
  return WriteControl(in.plane, *record, kStoreCallTimeout);
}

// Only a member knows which others may serve on a peer lease. It starts the recovery when it sees the seal.
Status ReplaceView(const ExaminedPlane& in, Record view) {
  const StatusOr<bool> has_member = AwaitRenewal(in);
  if (!has_member.ok()) return has_member.status();
  if (!*has_member && !in.silent_members_are_gone) {
    return absl::FailedPreconditionError(
        "no member renews its lease, but members that cannot reach the control plane may still "
        "serve: if all have exited, add --silent-members-are-gone");
  }
  if (Status announced = AnnounceIncarnation(in); !announced.ok()) return announced;
  if (!*has_member) return CloseIdentity(in);
  view.value = cluster::internal::SealedView(cluster::kPartitionCount).SerializeAsString();
  return WriteControl(in.plane, view, kStoreCallTimeout);
}

}  // namespace

Status FindDamagedView(const ExaminedPlane& in, std::vector<Damage>& found) {
  const std::string key = cluster::KeySpace(in.cluster, in.identity.id).Key("view", "main");
  const StatusOr<Record> view = ReadControl(in.plane, key, kStoreCallTimeout);
  if (!view.ok() || view->revision == 0 || cluster::internal::ParseViewRecord(view->value).ok()) {
    return view.status();
  }
  found.push_back(
      {.name = key,
       .what = cluster::internal::ClassifyKey(in.cluster, cluster::Table::kControl, key).of->what,
       .bytes = view->value,
       .effect = "All nodes pause for one lease, and join again. States stay, and locks are freed.",
       .repair = [&in, record = *view] { return ReplaceView(in, record); }});
  return absl::OkStatus();
}

}  // namespace quern::tools
