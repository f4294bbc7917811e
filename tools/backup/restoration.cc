// RestoreBackup() of transfer.h.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "quern/datacenter/global_state_catalog.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/imported_work.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/memory_state_catalog.h"
#include "state/home_record.h"
#include "state/noted_erasures.h"
#include "tools/backup/control_records.h"
#include "tools/backup/plane_store.h"
#include "tools/backup/progress.h"
#include "tools/backup/transfer.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

using datacenter::HomeRecord;
using quern::internal::NotedErasures;

Status CannotHold(const std::string& store, const std::string& what) {
  return absl::FailedPreconditionError(store + " cannot hold " + what);
}

// Needs no connection, so that a refusal creates no table, bucket or file.
Status CheckKindHolds(const ClusterData& to, const BackupContents& contents) {
  if (!contents.kind_with_history.empty() && to.states.is_control_plane()) {
    return CannotHold(to.states.ToString(), "the events or JSON of the kind " +
                                                contents.kind_with_history +
                                                ": restore into SQLite or PostgreSQL");
  }
  if (contents.state_with_rows.has_value() && to.states.is_control_plane()) {
    return quern::internal::CannotImportRows(*contents.state_with_rows);
  }
  const StoreAddress plane = to.plane.value_or(to.states);
  const bool lacks_homes =
      contents.homes + contents.control_records > 0 && !plane.is_control_plane();
  const bool lacks_queues = !contents.StreamsText().empty() && !plane.holds_jobs();
  if (to.states_only || !(lacks_homes || lacks_queues)) return absl::OkStatus();
  const std::string what = lacks_homes ? CountText(static_cast<double>(contents.homes), "home") +
                                             " and the records of datacenters"
                                       : contents.StreamsText();
  const bool is_postgres = plane.kind == StoreAddress::Kind::kPostgres;
  return CannotHold(is_postgres ? "PostgreSQL" : plane.ToString(),
                    what + (is_postgres ? ": name the cluster's --control-plane, or" : ":") +
                        " add --states-only");
}

// Appends the records that have waiting outboxes sent in a database without wake-ups. So they are written
// in the transaction of the states.
RecordSource WithImportedWork(RecordSource states) {
  return [states = std::move(states)](const RecordVisitor& save) {
    std::vector<GrainId> waiting;
    Status status = states([&](const StoredState& state) {
      if (quern::internal::WakeUpOf(state.snapshot).has_value()) waiting.push_back(state.id);
      return save(state);
    });
    MemoryStateCatalog lists;
    if (status.ok()) status = quern::internal::NoteImportedWork(lists, waiting, kStoreCallTimeout);
    return status.ok() ? lists.ForEach("", kStoreCallTimeout, save) : status;
  };
}

// Restores one file into stores that are open.
class Restoration {
 public:
  Restoration(const BackupFile& file, const BackupContents& contents, const ClusterData& data,
              const RestoreOptions& options, const OpenData& to)
      : file_(file),
        contents_(contents),
        global_(data.access.owner.global),
        options_(options),
        note_(contents.ToString() + " (" + contents.digest.ToString() + ")" +
              (data.states_only ? " with --states-only" : "")),
        to_(to),
        plane_(data.states_only ? nullptr : to.plane()),
        queues_(plane_ == nullptr ? nullptr : plane_->queues()) {}

  // Changes nothing.
  Status Check() {
    Status status = to_.CheckUnused();
    if (status.ok()) status = CheckSizes();
    if (status.ok() && !contents_.kind_with_history.empty()) status = to_.states().KeepsHistory();
    if (status.ok()) status = OpenDatacenters();
    if (!status.ok()) return status;
    const StatusOr<std::optional<std::string>> earlier = to_.states().ReadRestoreNote();
    if (!earlier.ok()) return earlier.status();
    was_incomplete_ = earlier->has_value();
    if (was_incomplete_ && *earlier != note_ && !options_.replace)
      return Incomplete(to_.states(), **earlier, "add --replace");
    // The attempt that has left the note had the right to replace what the target had.
    return CheckReplaceable(options_.replace || was_incomplete_);
  }

  // Unless one transaction makes all changes, the store has a note while they are under way.
  Status Write() {
    if (is_atomic()) return WriteParts();
    Status status = to_.states().WriteRestoreNote(note_);
    if (status.ok()) status = WriteParts();
    return status.ok() ? to_.states().WriteRestoreNote(std::nullopt) : status;
  }

  // Returns true if Write() changes all or nothing. Call it after Check().
  bool is_atomic() const {
    return to_.states().replaces_atomically() && !was_incomplete_ && !ReplacesQueues() &&
           !WritesHomes();
  }

 private:
  bool ReplacesQueues() const { return queues_ != nullptr && contents_.has_all_queues; }
  bool WritesHomes() const {
    return plane_ != nullptr && contents_.homes + contents_.control_records > 0;
  }

  // The states come last, because older nodes accept the store once it has those.
  Status WriteParts() {
    Progress progress(
        "restoring",
        contents_.states + contents_.events +
            (plane_ == nullptr ? 0
                               : contents_.homes + contents_.control_records + contents_.jobs +
                                     contents_.messages + contents_.positions));
    const auto records = [&](auto is_wanted) -> RecordSource {
      return [&, is_wanted](const RecordVisitor& visit) {
        return file_.Read([&](const StoredState& record) {
          if (!is_wanted(record)) return absl::OkStatus();
          const std::string& kind = record.id.kind;
          const bool counts =
              kind != kQueuePart && kind != kTopicsPart && kind != quern::internal::kFeedPart &&
              kind != quern::internal::kOffsetPart && kind != quern::internal::kRowsPart;
          if (counts) progress.Add(record.snapshot.data.size());
          return visit(record);
        });
      };
    };
    const auto erased = NotedErasures::In(
        [this](const RecordVisitor& visit) { return to_.states().ForEach(visit); },
        [this](const RecordVisitor& visit) { return file_.Read(visit); });
    Status status = erased.status();
    if (status.ok() && ReplacesQueues())
      status = ReplaceQueues(records(IsOfStreams), erased->marks());
    if (status.ok() && WritesHomes()) {
      status = plane_->WriteHomes(
          records([](const StoredState& record) { return record.id.kind == kHomePart; }));
    }
    if (status.ok() && WritesHomes()) {
      status = records(IsControlRecord)(
          [this](const StoredState& part) { return WriteControlRecord(*plane_, part); });
    }
    if (!status.ok()) return status;
    return WriteStates(records(IsOfGrains), *erased);
  }

  // The parked messages of a grain stay if the file is from after its erasure.
  Status ReplaceQueues(const RecordSource& streams, std::map<GrainId, uint64_t> erasures) {
    const auto forget_seen = [&](const StoredState& record) {
      const auto erasure = erasures.find(record.id);
      if (erasure != erasures.end() &&
          quern::internal::LastErasureOf(record.snapshot) >= erasure->second)
        erasures.erase(erasure);
      return absl::OkStatus();
    };
    if (Status read = erasures.empty() ? Status() : file_.Read(forget_seen); !read.ok())
      return read;
    std::set<std::string> paths;
    for (const auto& [id, erasure] : erasures) paths.insert(id.ToString());
    const Status replaced = queues_->Replace(streams, contents_.has_all_topics, paths);
    return replaced.ok() ? ForgetStreams(*plane_, contents_.has_all_topics) : replaced;
  }

  Status WriteStates(const RecordSource& records, const NotedErasures& erased) {
    Store& store = to_.states();
    const bool is_one_write = store.replaces_atomically() && !global_;
    RecordSource states = [&](const RecordVisitor& save) {
      Status saved = erased.Filter(records, /*adds_missing=*/true, quern::internal::JoinRows(save));
      for (const StoredState& kind : contents_.descriptions) {
        if (saved.ok() && is_one_write) saved = save(kind);
      }
      return saved;
    };
    if (store.replaces_atomically() && !store.KeepsRows()) states = WithImportedWork(states);
    Status status = ReplaceStates(states);
    // Nodes accept another store for their region only with this note, which a database writes itself.
    if (status.ok() && store.plane() != nullptr && !store.plane()->owner().region.empty())
      status =
          store.WriteNote({quern::internal::kStoreKind, quern::internal::kStoreRestoredKey}, "");
    for (const StoredState& kind : contents_.descriptions) {
      if (status.ok() && !is_one_write) status = store.WriteNote(kind.id, kind.snapshot.data);
    }
    return status;
  }

  Status ReplaceStates(const RecordSource& states) {
    Store& store = to_.states();
    if (!global_) return store.Replace(store.catalog(), states);
    std::vector<StateCatalog*> catalogs;
    catalogs.reserve(datacenters_.size());
    for (const OpenData& own : datacenters_) catalogs.push_back(&own.states().catalog());
    datacenter::GlobalStateCatalog global(store.catalog(), std::move(catalogs));
    return store.Replace(global, states);
  }

  Status CheckSizes() const {
    if (contents_.state_with_rows.has_value() && !to_.states().KeepsRows()) {
      return quern::internal::CannotImportRows(*contents_.state_with_rows);
    }
    const size_t added = global_ ? HomeRecord{}.bytes() : 0;
    const size_t limit = to_.states().state_bytes_max();
    if (contents_.largest_state_bytes + added > limit) {
      return CannotHold(to_.states().name(),
                        absl::StrCat("the state of ", contents_.largest_state.ToString(),
                                     ": it has ", contents_.largest_state_bytes + added,
                                     " bytes, and the store takes ", limit));
    }
    if (plane_ == nullptr || contents_.StreamsText().empty()) return absl::OkStatus();
    if (queues_ == nullptr) return CannotHold(plane_->name(), "the jobs: add --states-only");
    if (contents_.largest_job_bytes <= plane_->job_bytes_max()) return absl::OkStatus();
    return CannotHold(plane_->name(),
                      absl::StrCat("a job or message of ", contents_.largest_job_bytes,
                                   " bytes: raise its max_payload"));
  }

  Status OpenDatacenters() {
    for (const ClusterData& data : options_.datacenters) {
      StatusOr<OpenData> own = OpenData::Open(data, StoreUse::kExisting, std::nullopt);
      if (!own.ok()) return own.status();
      if (Status unused = own->CheckUnused(); !unused.ok()) return unused;
      datacenters_.push_back(*std::move(own));
    }
    return absl::OkStatus();
  }

  // Describes what the streams that it replaces have.
  StatusOr<std::string> PresentMessages() const {
    BackupContents present;
    for (const auto& [which, number] : {std::pair(RecordBackup::kQueue, &present.jobs),
                                        std::pair(RecordBackup::kLog, &present.messages),
                                        std::pair(RecordBackup::kPositions, &present.positions)}) {
      const StatusOr<size_t> count = queues_->Count(which);
      if (!count.ok()) return count.status();
      if (which == RecordBackup::kQueue || contents_.has_all_topics) *number = *count;
    }
    return present.StreamsText();
  }

  Status CheckReplaceable(bool replace) const {
    const auto occupied = [](const Store& store, const std::string& what) {
      return absl::FailedPreconditionError(store.name() + " already has " + what +
                                           ": add --replace to delete what it has");
    };
    if (ReplacesQueues()) {
      const StatusOr<std::string> present = PresentMessages();
      if (!present.ok()) return present.status();
      if (!replace && !present->empty()) return occupied(*plane_, *present);
    }
    if (replace && !global_) return absl::OkStatus();
    std::optional<GrainId> mirrored;
    const Status read = to_.states().ForEach([&](const StoredState& state) {
      if (!IsState(state)) return absl::OkStatus();
      const HomeRecord record = HomeRecord::Decode(true, state.snapshot);
      if (!replace && record.content == HomeRecord::Content::kState) {
        return occupied(to_.states(), "states, such as that of " + state.id.ToString());
      }
      if (global_ && !mirrored && record.version.has_value()) mirrored = state.id;
      return absl::OkStatus();
    });
    return read.ok() && mirrored ? CheckHasEachDatacenter(*mirrored) : read;
  }

  // Any datacenter but a drained one may hold the working copy. Without a control plane, the file names them.
  Status CheckHasEachDatacenter(const GrainId& mirrored) const {
    std::vector<std::string> missing;
    const auto check = [&](const StoredState& part) {
      const auto name = [](const ClusterData& data) { return data.access.owner.datacenter; };
      if (part.id.kind == kDatacenterPart && !IsOfDrainedDatacenter(part) &&
          !std::ranges::contains(options_.datacenters, part.id.key, name)) {
        missing.push_back(part.id.key);
      }
      return absl::OkStatus();
    };
    Status read =
        to_.plane() != nullptr ? ReadControlRecords(*to_.plane(), check) : file_.Read(check);
    if (!read.ok() || (missing.empty() && !datacenters_.empty())) return read;
    return absl::FailedPreconditionError(absl::StrCat(
        mirrored.ToString(),
        " is mirrored, and would continue with its working copy: give --datacenter-store "
        "NAME=STORE for each datacenter",
        missing.empty() ? "" : "; it is missing for ", absl::StrJoin(missing, ", ")));
  }

  const BackupFile& file_;
  const BackupContents& contents_;
  const bool global_;
  const RestoreOptions& options_;
  const std::string note_;  // tells a repetition from another restore
  const OpenData& to_;
  PlaneStore* const plane_;  // null if only states are written
  Queues* const queues_;     // may be null
  std::vector<OpenData> datacenters_;
  bool was_incomplete_ = false;
};

}  // namespace

StatusOr<std::string> RestoreBackup(const BackupFile& file, const BackupContents& contents,
                                    const ClusterData& to, const RestoreOptions& options) {
  if (Status holds = CheckKindHolds(to, contents); !holds.ok()) return Unchanged(holds);
  const bool writes_plane = contents.has_parts() && !to.states_only;
  const StatusOr<OpenData> open = OpenData::Open(
      to, StoreUse::kCreate, writes_plane ? std::optional(StoreUse::kCreate) : std::nullopt);
  if (!open.ok()) return Unchanged(open.status());
  Restoration restoration(file, contents, to, options, *open);
  if (Status checked = restoration.Check(); !checked.ok()) return Unchanged(checked);
  const Status raised = options.raises_epochs ? open->states().RaiseEpochs(
                                                    contents.epochs, open->plane(), to.access.lease)
                                              : Status();
  if (!raised.ok()) return WithRemark(raised, "No state was changed. Repeat this command.");
  const Status written = restoration.Write();
  if (written.ok()) return open->states().name();
  if (restoration.is_atomic()) {
    if (!absl::IsDeadlineExceeded(written)) return Unchanged(written);
    return WithRemark(written, "The commit has failed, so it has all old states or all new ones.");
  }
  return WithRemark(written,
                    "The target is incomplete, and nodes do not start on it. Repeat this command "
                    "to complete it.");
}

}  // namespace quern::tools
