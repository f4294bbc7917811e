#include "quern/runtime/state_transfer.h"

#include <algorithm>
#include <atomic>
#include <istream>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/hash/hash.h>
#include <absl/synchronization/mutex.h>
#include <absl/synchronization/notification.h>

#include "quern/runtime/internal/erased_states.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/imported_work.h"
#include "quern/runtime/internal/kind_tables.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/restore_target.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/internal/store_audit.h"
#include "quern/runtime/memory_state_catalog.h"
#include "state/export_format.h"
#include "state/import_note.h"
#include "state/spool.h"
#include "state/transfer_checks.h"

namespace quern {
namespace {

// States that are written at once, so that the target can commit them together.
constexpr size_t kWritesMax = 64;
// Events and offsets that share a commit.
constexpr size_t kPartsMax = 1000;
// A grain that claims its record between the steps of a write makes that write begin again.
constexpr int kTriesMax = 3;
// A record of this kind has the schedules of many grains, so an existing one is no newer version of it.
constexpr std::string_view kSchedulePageKind = "quern.schedules.page";

// Its key is "SHARD.NUMBER".
std::string ShardOfPage(const GrainId& page) { return page.key.substr(0, page.key.rfind('.')); }

// As StateCatalog::ForEach(), without the records that the store keeps about itself.
Status ForEachGrain(StateCatalog& catalog, const StateTransferOptions& options,
                    const StateCatalog::Visitor& visit) {
  return catalog.ForEach(options.kind, options.timeout, [&](const StoredState& state) {
    return state.id.kind == internal::kStoreKind ? absl::OkStatus() : visit(state);
  });
}

// As StateCatalog::ForEach(), but a second pass must find the same states. They then all existed at one moment.
Status ForEachOfOneMoment(StateCatalog& catalog, const StateTransferOptions& options,
                          const StateCatalog::Visitor& visit) {
  const auto add = [](const StoredState& state, size_t& digest) {
    if (state.id.kind == internal::kStoreKind) return;
    digest = absl::HashOf(digest, state.id.kind, state.id.key, state.snapshot.data);
  };
  size_t first = 0;
  size_t second = 0;
  Status read = catalog.ForEach(options.kind, options.timeout, [&](const StoredState& state) {
    add(state, first);
    return visit(state);
  });
  if (!read.ok() || options.allow_inconsistent) return read;
  read = catalog.ForEach(options.kind, options.timeout, [&](const StoredState& state) {
    add(state, second);
    return absl::OkStatus();
  });
  if (!read.ok() || first == second) return read;
  return absl::AbortedError(
      "export states: they have changed meanwhile, so the export could have half of a transaction: "
      "stop the nodes, use `quern backup`, or set `allow_inconsistent`");
}

// As StateCatalog::ForEach(), with JSON, events and offsets. A catalog in front of another one decides alone what
// it shows.
Status ForEachRecord(StateCatalog& catalog, const StateTransferOptions& options,
                     const StateCatalog::Visitor& visit) {
  internal::HistoryArchive* const archive = internal::HistoryArchive::Of(catalog.store());
  const auto* const inner = dynamic_cast<StateCatalog*>(&catalog.store());
  if (archive == nullptr || (inner != nullptr && inner != &catalog))
    return ForEachOfOneMoment(catalog, options, visit);
  return archive->ExportAll(options.kind, options.timeout, visit);
}

// A state keeps its version in a list when its parts grow.
uint32_t ListedVersion(const StateSnapshot& snapshot) {
  StatusOr<internal::RecordContent> content = internal::DecodeRecord(snapshot);
  if (!content.ok() || content->parts.empty()) return snapshot.schema_version;
  content->parts.clear();
  return internal::EncodeRecord(*content).schema_version;
}

// Writes states into a store. Each is a read, a claim at the epoch that it has found, and a save.
// That epoch never exceeds the one of the grain's next activation.
class StateWriter {
 public:
  // `following` has grains whose kinds have events, and whose states will be added.
  StateWriter(StateCatalog& to, const StateTransferOptions& options,
              std::set<GrainId> following = {})
      : to_(to), options_(options), following_(std::move(following)) {}

  // Begins to write a state, or to delete it if it does not exist. Waits while kWritesMax are under
  // way. Returns the first error so far.
  Status Add(const StoredState& state) {
    if (internal::IsHistoryPart(state)) return AddPart(state);
    if (MayMerge(state)) return AddPage(state);
    if (state.exists && kinds_.insert(state.id.kind).second) {
      if (Status noted = DistrustJson(state.id.kind); !noted.ok()) return noted;
    }
    if (!state.snapshot.json.empty()) {
      if (Status keeps = internal::CheckKeepsHistory(to_, state.id.kind); !keeps.ok()) return keeps;
    }
    return state.snapshot.rows.has_value() ? AddWithRows(state) : AddState(state);
  }

  // Adds the records of an export, without the content of grains that the target has erased since.
  Status Import(const internal::ErasedStates::Source& source) {
    const auto erased = internal::ErasedStates::In(
        [this](const StateCatalog::Visitor& visit) { return ForEachGrain(to_, options_, visit); });
    if (!erased.ok()) return erased.status();
    return erased->Filter(
        source, /*adds_missing=*/options_.replace,
        internal::JoinRows([this](const StoredState& state) { return Add(state); }));
  }

  // As Add(), for a record that is known to be a state.
  Status AddState(const StoredState& state, bool merges = false) {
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

  // Waits for all writes. `source` is the result of the reader that has called Add().
  StatusOr<ImportedStates> Finish(const Status& source) {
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

  // Both are valid after Finish().
  bool has_changed() const { return has_changed_; }
  bool has_kept_other_state() const { return has_kept_other_state_; }

 private:
  struct Write : StoredState {
    bool merges = false;  // it is a page of a shard that has pages in the target
    int tries = 0;
  };
  using Next = std::shared_ptr<Write>;

  // The imported JSON may be missing, or that of any program. A refresh that runs meanwhile may pass it.
  Status DistrustJson(const std::string& kind) const {
    Status status;
    for (internal::KindTables* tables : internal::KindTables::Of(to_.store())) {
      absl::Notification answered;
      tables->descriptions().Change(kind, &internal::KindDescription::DistrustJson,
                                    options_.timeout,
                                    [&](const StatusOr<internal::KindDescription>& changed) {
                                      status.Update(changed.status());
                                      answered.Notify();
                                    });
      answered.WaitForNotification();
    }
    return status;
  }

  bool MayMerge(const StoredState& state) const {
    return state.id.kind == kSchedulePageKind && state.exists && !options_.replace;
  }

  // A shard that has pages would not read further ones, so none of its pages is written in its place.
  Status AddPage(const StoredState& page) {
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

  Status NoteMergedPages(size_t at_least) {
    absl::ReleasableMutexLock lock(&mutex_);
    if (merged_.size() < at_least) return absl::OkStatus();
    const std::vector<internal::ImportedWork::Page> pages = std::exchange(merged_, {});
    lock.Release();
    return internal::NoteImportedPages(to_, pages, options_.timeout);
  }

  // Ends a write that leaves the target's record as it is.
  void KeepOrMerge(const Write& write, const StateSnapshot& stored) {
    const bool differs = stored.data != write.snapshot.data;
    const bool merges = MayMerge(write) && differs;
    if (differs && !merges) has_kept_other_state_ = true;
    if (merges) {
      absl::MutexLock lock(&mutex_);
      merged_.push_back(
          {ShardOfPage(write.id), write.snapshot.schema_version, write.snapshot.data});
    }
    End(write, absl::OkStatus(), merges);
  }

  // Such saves are large, and those of one grain have an order, so each waits for all earlier ones.
  Status AddWithRows(const StoredState& state) {
    const bool continues = internal::ContinuesImport(state.snapshot);
    {
      absl::MutexLock lock(&mutex_);
      AwaitFewerThan(1);
      if (continues && unfinished_.empty()) return status_;  // the target has kept its state
      if (!continues) unfinished_.clear();
    }
    return AddState(state);
  }

  Status AddPart(const StoredState& record) {
    StatusOr<internal::HistoryPart> part = internal::PartOfRecord(record);
    if (!part.ok()) return part.status();
    if (Status keeps = internal::CheckKeepsHistory(to_, part->kind); !keeps.ok()) return keeps;
    const bool is_feed = record.id.kind == internal::kFeedPart;
    if (is_feed && !part->kind.empty()) {
      if (Status emptied = EmptyKind(part->kind); !emptied.ok()) return emptied;
    }
    parts_.push_back(*std::move(part));
    part_bytes_ += record.snapshot.data.size();
    const bool is_full = parts_.size() >= kPartsMax || part_bytes_ >= internal::kHistoryPageBytes;
    return is_feed || is_full ? FlushParts() : absl::OkStatus();
  }

  // A grain that the input has is refused until its state is written, so it never answers as a new one.
  Status EmptyKind(const std::string& kind) {
    const StatusOr<std::vector<GrainId>> ids = internal::GrainsToReplace(to_, kind, options_);
    Status status = ids.status();
    for (size_t i = 0; status.ok() && i < ids->size(); ++i) {
      const GrainId& id = (*ids)[i];
      const bool follows = following_.contains(id);
      status =
          AddState({id, {}, follows, follows ? internal::UnfinishedImport() : StateSnapshot()});
    }
    absl::MutexLock lock(&mutex_);
    AwaitFewerThan(1);
    if (status.ok() && status_.ok()) counts_.written -= std::min(counts_.written, ids->size());
    return status;
  }

  // Waits for all writes, and has the grains woken whose records have got no wake-up.
  Status NoteWaitingWork() {
    absl::ReleasableMutexLock lock(&mutex_);
    AwaitFewerThan(1);
    const std::vector<GrainId> grains = std::exchange(waiting_, {});
    lock.Release();
    return internal::NoteImportedWork(to_, grains, options_.timeout);
  }

  // A state that is kept may be that of an interrupted import, which has not noted it.
  bool MayLackWakeUp(const Write& write, bool written) const {
    if (write.snapshot.wake_at || !internal::WakeUpOf(write.snapshot)) return false;
    const internal::RowStore* const rows = to_.store().row_store();
    return written || rows == nullptr || rows->has_older_format();
  }

  Status FlushParts() {
    if (parts_.empty()) return absl::OkStatus();
    {
      absl::MutexLock lock(&mutex_);
      AwaitFewerThan(1);
      if (!status_.ok()) return status_;
    }
    part_bytes_ = 0;
    has_changed_ = true;
    return internal::HistoryArchive::Of(to_.store())
        ->ImportParts(std::exchange(parts_, {}), options_.timeout);
  }

  void Begin(const Next& next) {
    ++next->tries;
    to_.Find(next->id, options_.timeout,
             [this, next](const StatusOr<StoredState>& found) { OnFound(next, found); });
  }

  // A deletion is not repeated, because it would remove what the new owner has saved.
  void EndOrRepeat(const Next& next, const Status& status, bool written) {
    if (absl::IsAborted(status) && next->exists && next->tries < kTriesMax) return Begin(next);
    End(*next, status, written);
  }

  bool Keeps(const StoredState& next, bool exists, const StateSnapshot& stored) const {
    if (!next.exists) return !exists;
    return exists && !options_.replace && !internal::ContinuesImport(next.snapshot) &&
           !internal::IsUnfinishedImport(stored);
  }

  void OnFound(const Next& next, const StatusOr<StoredState>& found) {
    if (!found.ok()) return End(*next, found.status(), false);
    if (next->merges || Keeps(*next, found->exists, found->snapshot)) {
      return KeepOrMerge(*next, found->snapshot);
    }
    to_.store().Claim(next->id, found->epoch, options_.timeout,
                      [this, next](const StatusOr<ClaimedState>& c) { OnClaimed(next, c); });
  }

  void OnClaimed(const Next& next, const StatusOr<ClaimedState>& claimed) {
    if (!claimed.ok()) return EndOrRepeat(next, claimed.status(), false);
    if (Keeps(*next, claimed->exists, claimed->snapshot))
      return KeepOrMerge(*next, claimed->snapshot);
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

  Status Prepare(Write& next, const ClaimedState& claimed) {
    if (internal::ContinuesImport(next.snapshot)) {
      absl::MutexLock lock(&mutex_);
      if (claimed.snapshot.data != unfinished_) {
        return absl::AbortedError("import states: the state of " + next.id.ToString() +
                                  " was changed during its import: import it again");
      }
    }
    const bool keeps_rows = claimed.keeps_rows && to_.store().row_store() != nullptr;
    return internal::PrepareImport(next.id, keeps_rows, next.snapshot);
  }

  void End(const Write& write, const Status& status, bool written) {
    const bool waits = MayLackWakeUp(write, written);
    absl::MutexLock lock(&mutex_);
    if (waits) waiting_.push_back(write.id);
    status_.Update(status);
    if (!internal::ContinuesImport(write.snapshot)) ++(written ? counts_.written : counts_.kept);
    --running_;
  }

  void AwaitFewerThan(size_t count) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const auto fewer = [this, count]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return running_ < count; };
    mutex_.Await(absl::Condition(&fewer));
  }

  StateCatalog& to_;
  const StateTransferOptions& options_;
  const std::set<GrainId> following_;
  std::atomic<bool> has_changed_ = false;
  std::atomic<bool> has_kept_other_state_ = false;
  std::vector<internal::HistoryPart> parts_;  // these four are only for the thread that calls Add()
  size_t part_bytes_ = 0;
  std::set<std::string> kinds_;
  std::map<std::string, bool> shards_with_pages_;  // before this import
  absl::Mutex mutex_;
  size_t running_ ABSL_GUARDED_BY(mutex_) = 0;
  std::vector<internal::ImportedWork::Page> merged_ ABSL_GUARDED_BY(mutex_);
  std::string unfinished_ ABSL_GUARDED_BY(mutex_);  // the data of the last save with rows
  std::vector<GrainId> waiting_ ABSL_GUARDED_BY(mutex_);
  ImportedStates counts_ ABSL_GUARDED_BY(mutex_);
  Status status_ ABSL_GUARDED_BY(mutex_);
};

// `after_each` is called after each record.
StatusOr<size_t> Export(StateCatalog& from, std::ostream& out, const StateTransferOptions& options,
                        const std::function<Status()>& after_each) {
  if (Status whole = internal::CheckSourceIsWhole(from, options.timeout); !whole.ok()) return whole;
  internal::ExportWriter writer(out);
  bool is_empty = true;
  Status status = ForEachRecord(from, options, [&](const StoredState& record) {
    is_empty = false;
    const Status added = record.id.kind == internal::kStoreKind ? Status() : writer.Add(record);
    return added.ok() ? after_each() : added;
  });
  if (status.ok() && is_empty && out) status = internal::CheckEmptySource(from, options);
  if (!status.ok()) return status;
  return writer.Finish();
}

// Visits the records that an import takes.
Status ReadWanted(std::istream& in, const StateTransferOptions& options,
                  const StateCatalog::Visitor& visit) {
  bool has_any = options.kind.empty() || options.allow_empty;
  Status read = internal::ReadExport(in, [&](const StoredState& state) {
    const bool is_of_grains =
        internal::IsHistoryPart(state) || state.id.kind == internal::kRowsPart;
    if (!is_of_grains && state.id.kind.starts_with(internal::kPartPrefix)) return absl::OkStatus();
    const bool wanted =
        options.kind.empty() || (is_of_grains ? state.id.key : state.id.kind) == options.kind;
    has_any |= wanted;
    return wanted ? visit(state) : absl::OkStatus();
  });
  if (!read.ok() || has_any) return read;
  return absl::NotFoundError("import states: the export has no state of the kind " + options.kind +
                             ": correct that name, or set `allow_empty`");
}

// Ends a loss of the target, and lets it take the place of the store that nodes expect.
Status NoteAsRestored(StateCatalog& to, Duration timeout) {
  if (dynamic_cast<MemoryStateCatalog*>(&to) != nullptr) return absl::OkStatus();
  if (auto* const target = dynamic_cast<internal::RestoreTarget*>(&to))
    return target->OnRestored(timeout);
  // A store of a program's own may refuse the note, and then has no audit either.
  const Status noted = internal::MarkAsRestored(to.store(), timeout);
  return internal::KeepsNotes(to) ? noted : absl::OkStatus();
}

// Reads `in` twice: nothing is written until all of it has passed the checks.
StatusOr<ImportedStates> Import(std::istream& in, StateCatalog& to,
                                const StateTransferOptions& options) {
  const auto input = [&in, &options, begin = in.tellg()](const StateCatalog::Visitor& visit) {
    in.seekg(begin);
    return ReadWanted(in, options, visit);
  };
  StatusOr<std::set<GrainId>> following = internal::CheckImport(input, to, options);
  if (!following.ok()) return following.status();
  if (!internal::KeepsNotes(to)) following->clear();  // it may ignore states of the input
  internal::ImportNote note(to, options);
  StateWriter writer(to, options, *std::move(following));
  Status status = note.Begin();
  if (status.ok()) status = writer.Import(input);
  StatusOr<ImportedStates> imported = writer.Finish(status);
  status = imported.status();
  // A state that the target has kept in place of that of the input may be an outdated one.
  if (status.ok() && options.kind.empty() && imported->written + imported->kept > 0 &&
      !writer.has_kept_other_state()) {
    status = NoteAsRestored(to, options.timeout);
  }
  status.Update(note.End(imported.ok(), writer.has_changed()));
  return status.ok() ? imported : status;
}

}  // namespace

StatusOr<std::vector<StateSummary>> ListStates(StateCatalog& catalog,
                                               const StateTransferOptions& options) {
  std::vector<StateSummary> states;
  Status listed = ForEachGrain(catalog, options, [&](const StoredState& state) {
    if (internal::HasOnlyErasure(state.snapshot)) return absl::OkStatus();
    states.push_back({state.id, state.snapshot.data.size(), ListedVersion(state.snapshot)});
    return absl::OkStatus();
  });
  if (!listed.ok()) return listed;
  return states;
}

Status DeleteState(StateCatalog& catalog, const GrainId& id, const StateTransferOptions& options) {
  if (Status valid = id.Validate(); !valid.ok()) return valid;
  StateWriter writer(catalog, options);
  const StatusOr<ImportedStates> deleted = writer.Finish(writer.Add({.id = id}));
  if (!deleted.ok() || deleted->written > 0) return deleted.status();
  return absl::NotFoundError("delete " + id.ToString() + ": the grain has no state");
}

StatusOr<size_t> ExportStates(StateCatalog& from, std::ostream& out,
                              const StateTransferOptions& options) {
  return Export(from, out, options, [] { return absl::OkStatus(); });
}

StatusOr<ImportedStates> ImportStates(std::istream& in, StateCatalog& to,
                                      const StateTransferOptions& options) {
  if (!in) return internal::ReadExport(in, nullptr);
  if (const auto begin = in.tellg(); begin != -1 && in.seekg(begin)) return Import(in, to, options);
  in.clear();
  internal::Spool spool;
  Status copied = spool.Append(in);
  if (copied.ok()) copied = spool.Rewind();
  return copied.ok() ? Import(spool.stream(), to, options) : copied;
}

StatusOr<ImportedStates> CopyStates(StateCatalog& from, StateCatalog& to,
                                    const StateTransferOptions& options) {
  internal::Spool spool;
  const Status exported =
      Export(from, spool.stream(), options, [&spool] { return spool.Settle(); }).status();
  Status copied = spool.Rewind();
  copied.Update(exported);
  StateTransferOptions checked = options;
  checked.allow_empty = true;
  return copied.ok() ? Import(spool.stream(), to, checked) : copied;
}

Status internal::WriteRecords(const std::function<Status(const StateCatalog::Visitor&)>& source,
                              StateCatalog& to, Duration timeout) {
  const StateTransferOptions options{.replace = true, .timeout = timeout};
  StateWriter writer(to, options);
  const Status read = source([&](const StoredState& record) {
    return record.id.kind == kStoreKind ? absl::OkStatus() : writer.Add(record);
  });
  return writer.Finish(read).status();
}

}  // namespace quern
