#include "recovery/lease_sweep.h"

#include <optional>

#include "fault_injection.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/process_id.h"
#include "view/view_record.h"

namespace quern::cluster::internal {
namespace {

constexpr int kAttemptsMax = 8;  // per record; each refusal means that its holder has renewed it

// Return the value that ends the record, or nothing if it has ended.
std::optional<std::string> Sealed(const Record& record) {
  const StatusOr<v1::View> view = ParseViewRecord(record.value);
  if (view.ok() && IsSealed(*view)) return std::nullopt;
  return SealedView(view.ok() ? view->partition_count() : kPartitionCount).SerializeAsString();
}

std::optional<std::string> Evicted(const Record& record, const v1::LostStore::Holder& holder) {
  v1::Lease lease;
  if (record.revision == 0 || !lease.ParseFromString(record.value)) {
    lease.Clear();
    lease.set_process_id(holder.process_id());
    lease.set_lease_id(holder.lease_id());
  } else if (lease.state() != v1::Lease::STATE_LIVE) {
    return std::nullopt;
  }
  lease.set_counter(lease.counter() + 1);
  lease.set_state(v1::Lease::STATE_EVICTED);
  lease.set_evicted_by("the recovery");
  lease.set_evidence("the control plane has lost writes");
  return lease.SerializeAsString();
}

}  // namespace

void LeaseSweep::Run(const v1::StoreRecovery& recovery, Done done) {
  stores_.assign(recovery.stores().begin(), recovery.stores().end());
  targets_.clear();
  ended_.clear();
  done_ = std::move(done);
  NextStore();
}

void LeaseSweep::NextStore() {
  if (stores_.empty()) return std::exchange(done_, nullptr)(ended_);
  const v1::LostStore store = std::move(stores_.front());
  stores_.pop_front();
  targets_.push_back(
      {Table::kControl, {KeySpace(cluster_, store.id()).Key("view", "main"), "", 0}});
  ReadTarget([this, store] { ListLeases(store); });
}

void LeaseSweep::ListLeases(const v1::LostStore& store) {
  if (Injected(ProtocolFault::kRecoverWithoutSweep)) return NextStore();
  const KeySpace keys(cluster_, store.id());
  calls_.List(Table::kLease, keys.Prefix("lease"),
              [this, store, keys](const StatusOr<std::vector<Record>>& listed) {
                if (!listed.ok()) return Fail(std::string(listed.status().message()));
                std::map<std::string, Target> leases;
                for (const v1::LostStore::Holder& holder : store.holders()) {
                  const std::string key =
                      keys.Key("lease", ToHex(ProcessIdFromBytes(holder.process_id())));
                  leases[key] = {Table::kLease, {key, "", 0}, holder};
                }
                for (const Record& record : *listed) leases[record.key].record = record;
                for (auto& [key, target] : leases) targets_.push_back(std::move(target));
                EndTargets([this] { NextStore(); });
              });
}

void LeaseSweep::EndTargets(const std::function<void()>& then) {
  for (; !targets_.empty(); targets_.pop_front()) {
    Target& target = targets_.front();
    const Record& record = target.record;
    const std::optional<std::string> value =
        target.table == Table::kControl ? Sealed(record) : Evicted(record, target.holder);
    if (!value) {
      ended_[record.key] = record.revision;
      continue;
    }
    if (++target.attempts > kAttemptsMax) return Fail(record.key + " keeps changing");
    return calls_.Write(target.table, {record.key, *value, record.revision},
                        [this, then](const CasResult& result) {
                          if (result.outcome == CasOutcome::kUnsent) return Fail(result.detail);
                          if (result.outcome != CasOutcome::kApplied) return ReadTarget(then);
                          ended_[targets_.front().record.key] = result.revision;
                          targets_.pop_front();
                          EndTargets(then);
                        });
  }
  then();
}

void LeaseSweep::ReadTarget(const std::function<void()>& then) {
  calls_.Get(targets_.front().table, targets_.front().record.key,
             [this, then](StatusOr<Record> read) {
               if (!read.ok()) return Fail(std::string(read.status().message()));
               targets_.front().record = *std::move(read);
               EndTargets(then);
             });
}

void LeaseSweep::Fail(const std::string& why) {
  std::exchange(done_, nullptr)(absl::UnavailableError("end the old leases: " + why));
}

}  // namespace quern::cluster::internal
