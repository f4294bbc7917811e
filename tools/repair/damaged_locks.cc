// A holder does not read the record of its lock again, so no wait makes it safe to delete a damaged one. It is
// replaced by one in which each process is presumed to hold the lock (docs/internals/cluster.md).

#include "coordination/lock_rules.h"
#include "quern/cluster/internal/record_classes.h"
#include "quern/cluster/keys.h"
#include "quern/runtime/internal/hex.h"
#include "tools/repair/damage.h"
#include "view/view_record.h"

namespace quern::tools {
namespace {

using cluster::Record;
using cluster::v1::LockRecord;
using quern::internal::ReadControl;

void Presume(const std::string& process, uint64_t incarnation, const std::string& node,
             LockRecord& lock) {
  cluster::v1::LockGrant& grant = *lock.add_grants();
  grant.set_node(node);
  grant.mutable_claim()->set_process_id(process);
  grant.mutable_claim()->set_number(cluster::kPresumedGrant);
  grant.mutable_claim()->set_incarnation(incarnation);
}

Status PresumeMembers(const ExaminedPlane& in, const cluster::KeySpace& keys, LockRecord& lock) {
  const StatusOr<Record> record =
      ReadControl(in.plane, keys.Key("view", "main"), kStoreCallTimeout);
  if (!record.ok()) return record.status();
  const auto view = cluster::internal::ParseViewRecord(record->value);
  if (!view.ok()) return view.status();
  if (cluster::internal::IsSealed(*view)) {
    return absl::AbortedError("a recovery has begun, which frees all locks");
  }
  for (const cluster::v1::Member& member : view->members()) {
    Presume(member.process_id(), member.incarnation(), member.node_id(), lock);
  }
  return absl::OkStatus();
}

Status PresumeSessions(const ExaminedPlane& in, const cluster::KeySpace& keys, LockRecord& lock) {
  const auto records =
      RecordsUnder(in.plane, cluster::Table::kControl, keys.Prefix("lock_session"));
  if (!records.ok()) return records.status();
  for (const Record& record : *records) {
    cluster::v1::LockSession session;
    const StatusOr<std::string> process = keys.IdOf("lock_session", record.key);
    if (!process.ok() || !session.ParseFromString(record.value) || session.ended()) continue;
    Presume(quern::internal::BytesOfHex(*process), session.number(), session.address(), lock);
  }
  return absl::OkStatus();
}

// A process that is missing here has begun after the damage, so it has not got the lock.
Status ReplaceLock(const ExaminedPlane& in, Record record) {
  const auto key = cluster::internal::ClassifyKey(in.cluster, cluster::Table::kControl, record.key);
  const cluster::KeySpace keys(in.cluster, key.incarnation_id);
  LockRecord lock;
  Status presumed =
      key.incarnation_id == 0 ? PresumeSessions(in, keys, lock) : PresumeMembers(in, keys, lock);
  if (!presumed.ok()) return presumed;
  const std::string queue_key =
      record.key.substr(0, record.key.size() - key.id.size() - 1) + "_queue." + key.id;
  const StatusOr<Record> waiters = ReadControl(in.plane, queue_key, kStoreCallTimeout);
  if (!waiters.ok()) return waiters.status();
  // The queue still names waiters that were served. The others take a new place.
  if (cluster::v1::LockQueue queue; queue.ParseFromString(waiters->value))
    lock.set_served(queue.last_ticket());
  record.value = lock.SerializeAsString();
  return quern::internal::WriteControl(in.plane, record, kStoreCallTimeout);
}

}  // namespace

Status FindDamagedLocks(const ExaminedPlane& in, std::vector<Damage>& found) {
  for (const cluster::internal::RecordClass& of : cluster::internal::RecordClasses()) {
    if (of.repair != cluster::internal::RecordRepair::kLock) continue;
    const cluster::KeySpace keys(in.cluster, of.type.starts_with("global_") ? 0 : in.identity.id);
    const auto records = RecordsUnder(in.plane, of.table, keys.Prefix(of.type));
    if (!records.ok()) return records.status();
    for (const Record& record : *records) {
      if (LockRecord().ParseFromString(record.value)) continue;
      found.push_back({.name = record.key,
                       .what = of.what,
                       .bytes = record.value,
                       .effect = "A holder loses its grant, and the next one waits for one lease.",
                       .repair = [&in, record] { return ReplaceLock(in, record); }});
    }
  }
  return absl::OkStatus();
}

}  // namespace quern::tools
