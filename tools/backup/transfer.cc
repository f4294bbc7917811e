#include "tools/backup/transfer.h"

#include <iostream>
#include <utility>

#include "quern/cluster/internal/restore_note.h"
#include "quern/runtime/internal/description_place.h"
#include "state/home_record.h"
#include "tools/backup/control_records.h"
#include "tools/backup/noted_loss.h"
#include "tools/backup/plane_store.h"
#include "tools/backup/progress.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

using datacenter::HomeRecord;

// A copy has no note of the loss, so nodes would take it for complete.
Status CheckNoLoss(const Store& store, const NotedLoss& noted, bool allows_loss) {
  const StatusOr<std::string> loss = noted.Read();
  if (!loss.ok() || loss->empty()) return loss.status();
  const std::string problem = Printable(store.name() + " has lost state (" + *loss + ")");
  if (!allows_loss) {
    return absl::DataLossError(
        problem +
        ": run `quern restore` with an earlier backup, let the lost grains start empty with `quern "
        "accept-loss ID`, or save what is left with `quern backup NEW_FILE --allow-inconsistent`");
  }
  std::cerr
      << "quern: warning: " << problem
      << ": this backup has only what is left, and after its restore the lost grains start empty\n";
  return absl::OkStatus();
}

// Visits a global record without the version of its mirror, whose epochs mean nothing in another store. A
// cleared grain keeps its record, which hides its older copies in the datacenters.
Status VisitGlobal(const StoredState& stored, const RecordVisitor& visit) {
  HomeRecord record = HomeRecord::Decode(true, stored.snapshot);
  if (record.content == HomeRecord::Content::kNeverSaved) return absl::OkStatus();
  record.version.reset();
  return visit({.id = stored.id, .exists = true, .snapshot = std::move(record).Encode()});
}

// The record in a database follows its control plane with a delay, and is ahead after a restore.
StatusOr<PlaneMark> ReadHighestEpochs(const OpenData& from) {
  StatusOr<PlaneMark> stored = from.states().ReadEpochs();
  if (!stored.ok() || from.plane() == nullptr) return stored;
  const StatusOr<PlaneMark> present = from.plane()->ReadEpochs();
  return present.ok() && present->number < stored->number ? stored : present;
}

Status CheckAllIsKnown(const Store& store, bool must_agree) {
  if (store.unknown().empty()) return absl::OkStatus();
  const std::string problem =
      Printable(store.name() + " has records of an unknown class, such as " + store.unknown() +
                ", which a copy may lack: use the `quern` of the nodes' version");
  if (must_agree)
    return absl::FailedPreconditionError(problem + ", or quern backup --allow-inconsistent");
  std::cerr << "quern: warning: " << problem << "\n";
  return absl::OkStatus();
}

Status CheckPlaneIsNamed(const ClusterData& data, const OpenData& from) {
  if (data.states_only || from.plane() != nullptr ||
      data.states.kind != StoreAddress::Kind::kPostgres)
    return absl::OkStatus();
  const StatusOr<quern::internal::StoreUser> user = from.states().ReadUser();
  if (!user.ok() || user->plane_is_embedded) return user.status();
  return absl::FailedPreconditionError(
      from.states().name() +
      " has only the states; homes, jobs and topics are in the control plane: name that with "
      "--control-plane, or add --states-only");
}

// Reads the jobs around the moment of the states, so that the backup has each job that waits at that moment.
class JobsOfMoment {
 public:
  // `queues` may be null.
  JobsOfMoment(Queues* queues, bool must_agree, const RecordVisitor& visit)
      : queues_(queues), must_agree_(must_agree), visit_(visit) {}

  // The second read takes the jobs that have arrived during a long first one.
  Status ReadBefore(RecordBackup others) {
    Status read = ReadAll(others);
    return read.ok() && queues_ != nullptr ? queues_->ReadBeforeMoment(visit_) : read;
  }

  // Only the first call reads.
  Status ReadAfter() {
    if (queues_ == nullptr || std::exchange(has_read_after_, true)) return absl::OkStatus();
    const StatusOr<std::string> doubt = queues_->ReadAfterMoment(visit_);
    if (!doubt.ok()) return doubt.status();
    is_complete_ = doubt->empty();
    if (is_complete_ || !must_agree_) return absl::OkStatus();
    return absl::AbortedError(
        "a job was sent and finished around the snapshot of the states, and " + *doubt +
        ", so the backup could lack both the job and its effect: try again, stop the senders, or "
        "use quern backup --allow-inconsistent");
  }

  // Reads the new jobs, and the streams of another class.
  Status ReadAll(RecordBackup others) {
    if (queues_ == nullptr) return absl::OkStatus();
    const Status read = queues_->ReadNew(RecordBackup::kQueue, visit_);
    return read.ok() ? queues_->ReadNew(others, visit_) : read;
  }

  bool is_complete() const { return is_complete_; }

 private:
  Queues* const queues_;
  const bool must_agree_;
  const RecordVisitor& visit_;
  bool has_read_after_ = false;
  bool is_complete_ = true;
};

// The first record shows that the store has taken its snapshot. Homes follow, because a grain has one before its state.
// Positions precede the states and logs follow them, so a subscriber may repeat a message, but skips none.
Status ReadCluster(const ClusterData& data, const OpenData& from, bool must_agree,
                   const RecordVisitor& visit) {
  const StoreOwner& owner = data.access.owner;
  PlaneStore* const plane = data.states_only ? nullptr : from.plane();
  Queues* const queues = plane == nullptr ? nullptr : plane->queues();
  JobsOfMoment jobs(queues, must_agree, visit);
  Status status = jobs.ReadBefore(RecordBackup::kPositions);
  if (!status.ok()) return status;
  NotedLoss loss(from.states());
  const StatusOr<bool> one_moment =
      from.states().ReadMoment(must_agree, [&](const StoredState& state) {
        if (Status read = jobs.ReadAfter(); !read.ok()) return read;
        loss.Add(state);
        if (!data.allows_loss && state.id == cluster::internal::RestoreNoteId()) {
          return Incomplete(from.states(), state.snapshot.data,
                            "save what it has with quern backup NEW_FILE --allow-inconsistent");
        }
        if (quern::internal::IsDescription(state.id) || (!IsState(state) && IsOfGrains(state)))
          return visit(state);
        const auto* const known = cluster::internal::ClassOfState(state.id);
        if (known == nullptr) from.states().ReportUnknown(state.id.ToString());
        const bool is_copied =
            known == nullptr ? IsState(state) : known->backup == RecordBackup::kState;
        if (!is_copied) return absl::OkStatus();
        return owner.global ? VisitGlobal(state, visit) : visit(state);
      });
  status = one_moment.ok() ? jobs.ReadAfter() : one_moment.status();
  if (status.ok()) status = CheckNoLoss(from.states(), loss, data.allows_loss);
  if (status.ok()) status = jobs.ReadAll(RecordBackup::kLog);
  if (status.ok() && plane != nullptr && owner.global) status = plane->ReadHomes(visit);
  if (status.ok() && plane != nullptr) status = ReadControlRecords(*plane, visit);
  if (status.ok()) status = CheckAllIsKnown(from.states(), must_agree);
  if (status.ok() && plane != nullptr && plane != &from.states())
    status = CheckAllIsKnown(*plane, must_agree);
  const StatusOr<PlaneMark> epochs = status.ok() ? ReadHighestEpochs(from) : status;
  if (!epochs.ok()) return epochs.status();
  return visit(AboutPart(owner, *epochs, *one_moment && jobs.is_complete(), queues != nullptr));
}

}  // namespace

Status WithRemark(const Status& error, const std::string& remark) {
  return {error.code(), std::string(error.message()) + "\n" + remark};
}

Status Incomplete(const Store& store, const std::string& note, const std::string& way_out) {
  return absl::FailedPreconditionError(store.name() + cluster::internal::RestoreNoteProblem(note) +
                                       ", or " + way_out);
}

Status Unchanged(const Status& error) { return WithRemark(error, "Nothing was changed."); }

StatusOr<OpenData> OpenData::Open(const ClusterData& data, StoreUse use,
                                  std::optional<StoreUse> plane_use) {
  OpenData open;
  OpenedStore states = OpenStore(data.states, data.access, use);
  if (!states.ok()) return states.status();
  open.states_ = *std::move(states);
  if (!data.plane.has_value()) return open;
  OpenedStore plane = OpenStore(*data.plane, data.access, plane_use.value_or(StoreUse::kRead));
  if (absl::IsNotFound(plane.status()) && !plane_use.has_value()) return open;
  if (!plane.ok()) return plane.status();
  open.plane_ = *std::move(plane);
  return open;
}

Status OpenData::CheckHasStates() const {
  return states_->plane() == nullptr ? absl::OkStatus() : states_->plane()->CheckHoldsStates();
}

Status OpenData::CheckUnused() const {
  const Status unused = plane_ == nullptr ? absl::OkStatus() : plane_->CheckUnused();
  return unused.ok() ? states_->CheckUnused() : unused;
}

StatusOr<BackupContents> WriteBackup(const ClusterData& data, const OpenData& from, bool must_agree,
                                     BackupFile& file, const RecordFilter& keeps) {
  if (Status named = CheckPlaneIsNamed(data, from); !named.ok()) return named;
  BackupContents contents;
  Progress progress("reading");
  const Status written = file.Write([&](const RecordVisitor& write) {
    return ReadCluster(data, from, must_agree, [&](const StoredState& record) {
      progress.Add(record.snapshot.data.size());
      const StatusOr<bool> is_kept = keeps == nullptr ? true : keeps(record);
      if (!is_kept.value_or(false)) return is_kept.status();
      const Status added = contents.Add(record);
      return added.ok() ? write(record) : added;
    });
  });
  if (!written.ok()) return written;
  return contents;
}

StatusOr<BackupContents> VerifyBackup(const BackupFile& file) {
  BackupContents contents;
  Progress progress("verifying");
  const Status read = file.Read([&](const StoredState& record) {
    progress.Add(record.snapshot.data.size());
    const Status valid = IsState(record) ? record.id.Validate() : absl::OkStatus();
    return valid.ok() ? contents.Add(record) : valid;
  });
  if (!read.ok()) return read;
  return contents;
}

}  // namespace quern::tools
