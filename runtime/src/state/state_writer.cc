#include "state/state_writer.h"

#include <algorithm>

#include <absl/synchronization/notification.h>

#include "quern/runtime/internal/kind_tables.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/internal/state_row.h"
#include "state/noted_erasures.h"
#include "state/transfer_checks.h"

namespace quern::internal {
namespace {

// States that are written at once, so that the target can commit them together.
constexpr size_t kWritesMax = 64;
// Events and offsets that share a commit.
constexpr size_t kPartsMax = 1000;
// A grain that claims its record between the steps of a write makes that write begin again.
constexpr int kTriesMax = 3;

// Nodes also write records into a store in which no grain has saved.
bool IsOfProgram(const GrainId& id) { return !id.kind.starts_with("quern."); }

}  // namespace

Status ForEachGrain(StateCatalog& catalog, const StateTransferOptions& options,
                    const StateCatalog::Visitor& visit) {
  return catalog.ForEach(options.kind, options.timeout, [&](const StoredState& state) {
    return state.id.kind == kStoreKind ? absl::OkStatus() : visit(state);
  });
}

Status StateWriter::Add(const StoredState& state) {
  if (IsHistoryPart(state)) return AddPart(state);
  if (MayMerge(state)) return AddPage(state);
  if (state.exists && kinds_.insert(state.id.kind).second) {
    if (Status noted = DistrustJson(state.id.kind); !noted.ok()) return noted;
  }
  if (!state.snapshot.json.empty()) {
    if (Status keeps = CheckKeepsHistory(to_, state.id.kind); !keeps.ok()) return keeps;
  }
  return state.snapshot.rows.has_value() ? AddWithRows(state) : AddState(state);
}

Status StateWriter::Import(const ErasedStates::Source& source,
                           const ErasedStates::Source& whole_export) {
  if (Status kept = CheckSchedules(source); !kept.ok()) return kept;
  const auto erased = NotedErasures::In(
      [this](const StateCatalog::Visitor& visit) { return ReadMarks(visit); }, whole_export);
  if (!erased.ok()) return erased.status();
  for (const GrainId& id : erased->outdated()) following_.erase(id);
  const auto add = [this](const StoredState& state) {
    const bool is_wanted =
        options_.kind.empty() || state.id.kind == options_.kind || IsHistoryPart(state);
    return is_wanted ? Add(state) : absl::OkStatus();
  };
  return erased->Filter(source, /*adds_missing=*/options_.replace, JoinRows(add));
}

Status StateWriter::CheckSchedules(const ErasedStates::Source& source) {
  if (!options_.replace) return absl::OkStatus();
  Status read = source([this](const StoredState& record) {
    schedules_.Add(record);
    return absl::OkStatus();
  });
  if (!read.ok() || schedules_.empty()) return read;
  Status kept;
  read = to_.ForEach(kSchedulePageKind, options_.timeout, [&](const StoredState& page) {
    kept.Update(schedules_.Check(page.id, page.snapshot));
    return kept;
  });
  // The pages of a target that is damaged or cannot be listed are checked under their claims.
  return absl::IsDataLoss(read) || absl::IsUnimplemented(read) ? kept : read;
}

// Visits the states of the target whose erasures concern the import. Quern's own kinds have content of all others.
Status StateWriter::ReadMarks(const StateCatalog::Visitor& visit) {
  const std::string kind = options_.kind.starts_with("quern.") ? "" : options_.kind;
  const Status read = to_.ForEach(kind, options_.timeout, [&](const StoredState& state) {
    if (IsOfProgram(state.id)) ++states_before_;
    return visit(state);
  });
  if (!read.ok() || kind.empty()) return read;
  return to_.ForEach(NotedErasures::KindOfNotes(kind), options_.timeout, visit);
}

Status StateWriter::AddState(const StoredState& state, bool merges) {
  {
    absl::MutexLock lock(&mutex_);
    AwaitFewerThan(kWritesMax);
    if (!status_.ok()) return status_;
    ++running_;
  }
  // The callbacks of the three steps share it.
  Begin(std::make_shared<Write>(Write{state, merges}));
  return absl::OkStatus();
}

StatusOr<ImportedStates> StateWriter::Finish(const Status& source) {
  const Status flushed = source.ok() ? FlushParts() : source;
  Status noted = NoteWaitingWork();
  noted.Update(NoteMergedPages(/*at_least=*/1));
  for (const std::string& kind : kinds_) noted.Update(DistrustJson(kind));
  absl::MutexLock lock(&mutex_);
  status_.Update(flushed);
  status_.Update(noted);
  if (!status_.ok()) return status_;
  return counts_;
}

// The imported JSON may be missing, or that of any program. A refresh that runs meanwhile may pass it.
Status StateWriter::DistrustJson(const std::string& kind) const {
  Status status;
  for (KindTables* tables : KindTables::Of(to_.store())) {
    absl::Notification answered;
    tables->descriptions().Change(kind, &KindDescription::DistrustJson, options_.timeout,
                                  [&](const StatusOr<KindDescription>& changed) {
                                    status.Update(changed.status());
                                    answered.Notify();
                                  });
    answered.WaitForNotification();
  }
  return status;
}

bool StateWriter::MayMerge(const StoredState& state) const {
  return state.id.kind == kSchedulePageKind && state.exists && !options_.replace;
}

// A shard that has pages would not read further ones, so none of its pages is written in its place.
Status StateWriter::AddPage(const StoredState& page) {
  const auto [has_pages, is_new] = shards_with_pages_.try_emplace(ShardOfPage(page.id));
  if (is_new) {
    StatusOr<StoredState> first;
    absl::Notification answered;
    to_.Find({kSchedulePageKind, has_pages->first + ".0"}, options_.timeout,
             [&](StatusOr<StoredState> found) {
               first = std::move(found);
               answered.Notify();
             });
    answered.WaitForNotification();
    if (!first.ok()) return first.status();
    has_pages->second = first->exists;
  }
  const Status noted = NoteMergedPages(kWritesMax);
  return noted.ok() ? AddState(page, has_pages->second) : noted;
}

Status StateWriter::NoteMergedPages(size_t at_least) {
  absl::ReleasableMutexLock lock(&mutex_);
  if (merged_.size() < at_least) return absl::OkStatus();
  const std::vector<ImportedWork::Page> pages = std::exchange(merged_, {});
  lock.Release();
  return NoteImportedPages(to_, pages, options_.timeout);
}

// Ends a write that leaves the target's record as it is.
void StateWriter::KeepOrMerge(const Write& write, const StateSnapshot& stored) {
  const bool differs = stored.data != write.snapshot.data;
  const bool merges = MayMerge(write) && differs;
  if (differs && !merges) has_kept_other_state_ = true;
  if (merges) {
    absl::MutexLock lock(&mutex_);
    merged_.push_back({ShardOfPage(write.id), write.snapshot.schema_version, write.snapshot.data});
  }
  End(write, absl::OkStatus(), merges);
}

// Such saves are large, and those of one grain have an order, so each waits for all earlier ones.
Status StateWriter::AddWithRows(const StoredState& state) {
  const bool continues = ContinuesImport(state.snapshot);
  {
    absl::MutexLock lock(&mutex_);
    AwaitFewerThan(1);
    if (continues && unfinished_.empty()) return status_;  // the target has kept its state
    if (!continues) unfinished_.clear();
  }
  return AddState(state);
}

Status StateWriter::AddPart(const StoredState& record) {
  StatusOr<HistoryPart> part = PartOfRecord(record);
  if (!part.ok()) return part.status();
  if (Status keeps = CheckKeepsHistory(to_, part->kind); !keeps.ok()) return keeps;
  const bool is_feed = record.id.kind == kFeedPart;
  if (is_feed && !part->kind.empty()) {
    if (Status emptied = EmptyKind(part->kind); !emptied.ok()) return emptied;
  }
  parts_.push_back(*std::move(part));
  part_bytes_ += record.snapshot.data.size();
  const bool is_full = parts_.size() >= kPartsMax || part_bytes_ >= kHistoryPageBytes;
  return is_feed || is_full ? FlushParts() : absl::OkStatus();
}

// A grain that the input has is refused until its state is written, so it never answers as a new one.
Status StateWriter::EmptyKind(const std::string& kind) {
  const StatusOr<std::vector<GrainId>> ids = GrainsToReplace(to_, kind, options_);
  Status status = ids.status();
  for (size_t i = 0; status.ok() && i < ids->size(); ++i) {
    const GrainId& id = (*ids)[i];
    const bool follows = following_.contains(id);
    status = AddState({id, {}, follows, follows ? UnfinishedImport() : StateSnapshot()});
  }
  absl::MutexLock lock(&mutex_);
  AwaitFewerThan(1);
  if (status.ok() && status_.ok()) counts_.written -= std::min(counts_.written, ids->size());
  return status;
}

// Waits for all writes, and has the grains woken whose records have got no wake-up.
Status StateWriter::NoteWaitingWork() {
  absl::ReleasableMutexLock lock(&mutex_);
  AwaitFewerThan(1);
  const std::vector<GrainId> grains = std::exchange(waiting_, {});
  lock.Release();
  return NoteImportedWork(to_, grains, options_.timeout);
}

// A state that is kept may be that of an interrupted import, which has not noted it.
bool StateWriter::MayLackWakeUp(const Write& write, bool written) const {
  if (write.snapshot.wake_at || !WakeUpOf(write.snapshot)) return false;
  return written || to_.store().row_store() == nullptr;
}

Status StateWriter::FlushParts() {
  if (parts_.empty()) return absl::OkStatus();
  {
    absl::MutexLock lock(&mutex_);
    AwaitFewerThan(1);
    if (!status_.ok()) return status_;
  }
  part_bytes_ = 0;
  has_changed_ = true;
  return HistoryArchive::Of(to_.store())->ImportParts(std::exchange(parts_, {}), options_.timeout);
}

void StateWriter::Begin(const Next& next) {
  ++next->tries;
  to_.Find(next->id, options_.timeout,
           [this, next](const StatusOr<StoredState>& found) { OnFound(next, found); });
}

// A deletion is not repeated, because it would remove what the new owner has saved.
void StateWriter::EndOrRepeat(const Next& next, const Status& status, bool written) {
  if (absl::IsAborted(status) && next->exists && next->tries < kTriesMax) return Begin(next);
  End(*next, status, written);
}

bool StateWriter::Keeps(const StoredState& next, bool exists, const StateSnapshot& stored) const {
  if (!next.exists) return !exists;
  return exists && !options_.replace && !ContinuesImport(next.snapshot) &&
         !IsUnfinishedImport(stored);
}

void StateWriter::OnFound(const Next& next, const StatusOr<StoredState>& found) {
  if (!found.ok()) return End(*next, found.status(), false);
  next->meets_state = found->exists && IsOfProgram(next->id) && !ContinuesImport(next->snapshot);
  if (next->merges || Keeps(*next, found->exists, found->snapshot)) {
    return KeepOrMerge(*next, found->snapshot);
  }
  to_.store().Claim(next->id, found->epoch, options_.timeout,
                    [this, next](const StatusOr<ClaimedState>& c) { OnClaimed(next, c); });
}

void StateWriter::OnClaimed(const Next& next, const StatusOr<ClaimedState>& claimed) {
  if (!claimed.ok()) return EndOrRepeat(next, claimed.status(), false);
  if (Keeps(*next, claimed->exists, claimed->snapshot))
    return KeepOrMerge(*next, claimed->snapshot);
  // A running node may have set a schedule since the first check.
  if (Status kept = schedules_.Check(next->id, claimed->snapshot); !kept.ok())
    return End(*next, kept, false);
  if (next->meets_state && claimed->snapshot.data != next->snapshot.data) has_replaced_ = true;
  if (Status ready = Prepare(*next, *claimed); !ready.ok()) return End(*next, ready, false);
  const auto done = [this, next,
                     before = claimed->claim.revision](const StatusOr<StateClaim>& saved) {
    if (!absl::IsInvalidArgument(saved.status())) has_changed_ = true;
    // A catalog that ignores a state returns the same claim.
    if (next->snapshot.rows.has_value() && saved.ok() && saved->revision != before) {
      absl::MutexLock lock(&mutex_);
      unfinished_ = next->snapshot.data;
    }
    EndOrRepeat(next, saved.status(), true);
  };
  if (!next->exists) return to_.store().Clear(claimed->claim, options_.timeout, done);
  to_.store().Save(claimed->claim, next->snapshot, options_.timeout, done);
}

Status StateWriter::Prepare(Write& next, const ClaimedState& claimed) {
  if (ContinuesImport(next.snapshot)) {
    absl::MutexLock lock(&mutex_);
    if (claimed.snapshot.data != unfinished_) {
      return absl::AbortedError("import states: the state of " + next.id.ToString() +
                                " was changed during its import: import it again");
    }
  }
  const bool keeps_rows = claimed.keeps_rows && to_.store().row_store() != nullptr;
  return PrepareImport(next.id, keeps_rows, next.snapshot);
}

void StateWriter::End(const Write& write, const Status& status, bool written) {
  const bool waits = MayLackWakeUp(write, written);
  if (write.meets_state) ++states_met_;
  absl::MutexLock lock(&mutex_);
  if (waits) waiting_.push_back(write.id);
  status_.Update(status);
  if (!ContinuesImport(write.snapshot)) ++(written ? counts_.written : counts_.kept);
  --running_;
}

void StateWriter::AwaitFewerThan(size_t count) {
  const auto fewer = [this, count]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return running_ < count; };
  mutex_.Await(absl::Condition(&fewer));
}

}  // namespace quern::internal
