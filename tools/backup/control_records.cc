#include "tools/backup/control_records.h"

#include <algorithm>
#include <string>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/store_incarnation.h"
#include "quern/datacenter/v1/datacenter.pb.h"
#include "tools/backup/parts.h"

namespace quern::tools {
namespace {

using DatacenterRecord = datacenter::v1::Datacenter;

// Adds the fields that members cannot write again from their options.
void AddLastingFields(const DatacenterRecord& from, DatacenterRecord& to) {
  to.set_id(from.id());
  if (from.drained()) {
    to.set_drained(true);
    to.set_drain_to(from.drain_to());
  }
  if (!from.operator_labels().empty()) *to.mutable_operator_labels() = from.operator_labels();
  to.set_accepted_level(std::max(to.accepted_level(), from.accepted_level()));
  to.set_final_level(std::max(to.final_level(), from.final_level()));
  if (from.has_hosted_schedules()) to.set_has_hosted_schedules(true);
}

// Nodes ignore a record that they cannot parse, too.
Status VisitDatacenter(const cluster::Record& record, const RecordVisitor& visit) {
  DatacenterRecord stored;
  if (!stored.ParseFromString(record.value) || stored.id().empty()) return absl::OkStatus();
  DatacenterRecord lasting;
  AddLastingFields(stored, lasting);
  return visit(Part(kDatacenterPart, stored.id(), lasting.SerializeAsString()));
}

Status WriteDatacenter(PlaneStore& plane, const StoredState& part) {
  DatacenterRecord saved;
  if (!saved.ParseFromString(part.snapshot.data)) {
    return absl::DataLossError("the record of the datacenter " + part.id.key + " is malformed");
  }
  const std::string& name = plane.owner().cluster;
  const auto identity = PlaneStore::Await<StatusOr<cluster::StoreIdentity>>([&](auto done) {
    cluster::OpenStoreIncarnation(plane.control_plane(), plane.executor(),
                                  {.cluster = name, .timeout = kStoreCallTimeout}, done);
  });
  if (!identity.ok()) return identity.status();
  const std::string key = cluster::KeySpace(name, identity->id).Key("datacenter", part.id.key);
  const auto old = quern::internal::ReadControl(plane.control_plane(), key, kStoreCallTimeout);
  if (!old.ok()) return old.status();
  DatacenterRecord record;
  if (old->revision == 0 || !record.ParseFromString(old->value)) {
    record.Clear();
    record.set_state(DatacenterRecord::STATE_INACTIVE);
  }
  AddLastingFields(saved, record);
  return plane.Overwrite(cluster::Table::kControl, {key, record.SerializeAsString()});
}

}  // namespace

Status ReadControlRecords(PlaneStore& plane, const RecordVisitor& visit) {
  const StatusOr<PlaneMark> identity = plane.ReadEpochs();
  if (!identity.ok()) return identity.status();
  const StoreOwner& owner = plane.owner();
  const std::string root = cluster::EscapeKeyToken(owner.cluster);
  for (const cluster::Table table : {cluster::Table::kControl, cluster::Table::kLease}) {
    const auto records = plane.List(table, root);
    if (!records.ok()) return records.status();
    for (const cluster::Record& record : *records) {
      const auto key = cluster::internal::ClassifyKey(owner.cluster, table, record.key);
      if (key.of == nullptr) plane.ReportUnknown(record.key);
      if (key.of == nullptr || !owner.global) continue;
      Status visited;
      if (key.of->backup == RecordBackup::kRecord) {
        visited = visit(Part(kRecordPart, record.key.substr(root.size() + 1), record.value));
      } else if (key.of->backup == RecordBackup::kDatacenter &&
                 key.incarnation_id == identity->id) {
        visited = VisitDatacenter(record, visit);
      }
      if (!visited.ok()) return visited;
    }
  }
  return absl::OkStatus();
}

bool IsOfDrainedDatacenter(const StoredState& part) {
  DatacenterRecord record;
  return record.ParseFromString(part.snapshot.data) && record.drained();
}

Status WriteControlRecord(PlaneStore& plane, const StoredState& part) {
  if (part.id.kind == kDatacenterPart) return WriteDatacenter(plane, part);
  const std::string key = cluster::EscapeKeyToken(plane.owner().cluster) + "." + part.id.key;
  return plane.Overwrite(cluster::Table::kControl, {key, part.snapshot.data});
}

Status ForgetStreams(PlaneStore& plane, bool with_topics) {
  const StoreOwner& owner = plane.owner();
  const std::string prefix = cluster::EscapeKeyToken(owner.cluster) + ".stream";
  const auto notes = plane.List(cluster::Table::kControl, prefix);
  if (!notes.ok()) return notes.status();
  // The name of a stream is PLACE-KIND-..
  const size_t kind_at = prefix.size() + 1 + owner.Place().size() + 1;
  for (const cluster::Record& note : *notes) {
    const std::string kind = note.key.substr(std::min(kind_at, note.key.size()));
    if (!with_topics && (kind.starts_with("log-") || kind.starts_with("positions-"))) continue;
    const auto result = PlaneStore::Await<cluster::CasResult>([&](auto done) {
      plane.control_plane().Delete(cluster::Table::kControl, note.key, note.revision,
                                   kStoreCallTimeout, done);
    });
    if (result.outcome != cluster::CasOutcome::kApplied)
      return absl::UnavailableError("cannot delete " + note.key + ": " + result.detail);
  }
  return absl::OkStatus();
}

}  // namespace quern::tools
