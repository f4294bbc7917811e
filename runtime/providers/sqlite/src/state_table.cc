#include "state_table.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "index_scan.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/state_row.h"

namespace quern::internal {
namespace {

// A page of states ends when it has reached one of these.
constexpr size_t kPageStatesMax = 256;
constexpr size_t kPageBytesMax = 4 << 20;

// The header of a row and its nine numbers take less than this.
constexpr size_t kRowOverheadBytes = 128;

// A long reader makes the write-ahead log grow. Afterwards it is cut to this size, twice the one at
// which SQLite makes a checkpoint.
constexpr int64_t kIdleLogBytesMax = 8 << 20;

constexpr char kFindRecord[] =
    "SELECT revision, opening, home_term, incarnation, view_version, counter, schema_version, "
    "data, marks FROM grain_state WHERE kind = ? AND key = ?";
constexpr char kRecordsAfter[] =
    "SELECT revision, opening, home_term, incarnation, view_version, counter, schema_version, "
    "data, marks, kind, key FROM grain_state WHERE (kind, key) > (?, ?) AND schema_version IS "
    "NOT NULL ORDER BY kind, key";

int64_t Signed(uint64_t number) { return static_cast<int64_t>(number); }
uint64_t Unsigned(int64_t number) { return static_cast<uint64_t>(number); }

// Returns the epoch in the current row of kFindRecord or kRecordsAfter.
Epoch StoredEpoch(const SqliteStatement& row) {
  return {Unsigned(row.Number(2)), Unsigned(row.Number(3)), Unsigned(row.Number(4)),
          Unsigned(row.Number(5))};
}

}  // namespace

StatusOr<std::unique_ptr<StateTable>> StateTable::Open(const std::string& path, Logger& logger) {
  StatusOr<std::unique_ptr<SqliteDatabase>> database = SqliteDatabase::Open(path);
  if (!database.ok()) return database.status();
  std::unique_ptr<StateTable> table(new StateTable(*std::move(database)));
  if (Status ready = table->SetUp(logger); !ready.ok()) return ready;
  return table;
}

// The first read begins the snapshot, which lasts until the transaction ends
// (https://www.sqlite.org/isolation.html).
StatusOr<std::unique_ptr<StateTable>> StateTable::OpenSnapshot(const std::string& path) {
  StatusOr<std::unique_ptr<SqliteDatabase>> database =
      SqliteDatabase::Open(path, /*read_only=*/true);
  if (!database.ok()) return database.status();
  std::unique_ptr<StateTable> table(new StateTable(*std::move(database)));
  Status ready = table->database_->Execute("BEGIN");
  if (ready.ok()) ready = table->CheckFormat(/*writes=*/false);
  if (!ready.ok()) return ready;
  return table;
}

Status StateTable::SetUp(Logger& logger) {
  if (Status known = CheckFormat(/*writes=*/true); !known.ok()) return known;
  const StatusOr<std::string> journal = database_->ReadText("PRAGMA journal_mode = WAL");
  if (!journal.ok()) return journal.status();
  write_ahead_ = *journal == "wal";
  if (!write_ahead_) {
    logger.Log(LogLevel::kWarn,
               "the file system does not support a write-ahead log, so saves are slower",
               {{"file", database_->path()}});
  }
  // With a write-ahead log, FULL syncs the log after each commit, and EXTRA does the same. Without
  // a log, EXTRA gives the same safety. See https://www.sqlite.org/pragma.html#pragma_synchronous
  Status ready = database_->Execute("PRAGMA synchronous = EXTRA");
  if (ready.ok()) {
    ready = database_->Execute("PRAGMA journal_size_limit = " + std::to_string(kIdleLogBytesMax));
  }
  if (ready.ok()) ready = BeginOpening();
  return ready.ok() && write_ahead_ ? database_->GuardLog() : ready;
}

Status StateTable::BeginOpening() {
  if (Status begun = Begin(true); !begun.ok()) return begun;
  const StatusOr<uint64_t> opening = NextRun();
  if (!opening.ok()) return opening.status();
  opening_ = *opening;
  // Removes the rows of grains that were claimed but never saved any state.
  Status cleaned = database_->Execute("DELETE FROM grain_state WHERE schema_version IS NULL");
  return cleaned.ok() ? Commit() : cleaned;
}

Status StateTable::CheckFormat(bool writes) {
  const StatusOr<int64_t> format = OpenFileFormat(*database_, writes);
  has_row_tables_ = format.value_or(0) >= kFormatWithRows;
  return format.status();
}

Status StateTable::Begin(bool durable) {
  const bool synced = durable || !write_ahead_;
  if (synced != synced_) {
    const Status set =
        database_->Execute(synced ? "PRAGMA synchronous = EXTRA" : "PRAGMA synchronous = NORMAL");
    if (!set.ok()) return set;
    synced_ = synced;
  }
  return database_->Run("BEGIN IMMEDIATE");
}

Status StateTable::Commit() {
  if (synced_ && database_->HasMoved()) {
    Rollback();
    return absl::FailedPreconditionError(
        "state store: " + database_->path() +
        " was deleted, moved or replaced while it was open: move it back, or restart the program");
  }
  if (const std::string moved = synced_ ? database_->MovedLogFile() : ""; !moved.empty()) {
    Rollback();
    // SQLite can still read the log, and this moves the saves that were confirmed into the database.
    database_->Execute("PRAGMA wal_checkpoint(FULL)").IgnoreError();
    return absl::FailedPreconditionError(
        "state store: " + moved +
        " was deleted, moved or replaced while it was open: restart the program");
  }
  const Status committed = database_->Run("COMMIT");
  if (committed.ok()) return committed;
  Rollback();
  // The records may already be in the log although syncing failed, so the outcome is unknown.
  return absl::IsUnavailable(committed) ? absl::DeadlineExceededError(committed.message())
                                        : committed;
}

void StateTable::Rollback() {
  history_.OnRollback();
  indexes_.OnRollback();
  if (database_->in_transaction()) database_->Execute("ROLLBACK").IgnoreError();
}

// The epoch of an earlier opening counts as zero.
StatusOr<StoredState> StateTable::StateIn(const SqliteStatement& row, GrainId id) const {
  StoredState state{.id = std::move(id), .exists = !row.IsNull(6)};
  if (Unsigned(row.Number(1)) == opening_) state.epoch = StoredEpoch(row);
  if (!state.exists) return state;
  auto marks = DecodeMarks(row.Bytes(8));
  if (!marks) return absl::DataLossError("read " + state.id.ToString() + ": its marks are damaged");
  state.snapshot = {std::string(row.Bytes(7)), static_cast<uint32_t>(row.Number(6)),
                    *std::move(marks)};
  return state;
}

StatusOr<StoredState> StateTable::Folded(StatusOr<StoredState> state) {
  if (!state.ok() || !has_row_tables_) return state;
  if (Status read = FoldSmallRows(*state, rows_.SourceOf(state->id)); !read.ok()) return read;
  return state;
}

StatusOr<StoredState> StateTable::FindRecord(const GrainId& id, uint64_t* revision) {
  StatusOr<StoredState> state = StoredState{.id = id};
  const auto take = [&](const SqliteStatement& row) {
    state = StateIn(row, id);
    if (revision != nullptr) *revision = Unsigned(row.Number(0));
    return false;
  };
  if (Status read = database_->Read(kFindRecord, take, id.kind, id.key); !read.ok()) return read;
  return state;
}

StatusOr<bool> StateTable::IsAt(const GrainId& id, uint64_t revision) {
  bool is_at = false;
  const Status read = database_->Read(
      "SELECT 1 FROM grain_state WHERE kind = ? AND key = ? AND revision = ?",
      [&](const SqliteStatement&) { return is_at = true; }, id.kind, id.key, Signed(revision));
  if (!read.ok()) return read;
  return is_at;
}

StatusOr<std::vector<StoredState>> StateTable::Page(const GrainId& after, bool folds) {
  std::vector<StoredState> page;
  Status status;
  size_t bytes = 0;
  const auto add = [&](const SqliteStatement& row) {
    StatusOr<StoredState> state = StateIn(row, GrainId(row.Text(9), row.Text(10)));
    if (folds) state = Folded(std::move(state));
    status = state.status();
    if (!status.ok()) return false;
    bytes += RowBytes(state->id, state->snapshot);
    page.push_back(*std::move(state));
    return page.size() < kPageStatesMax && bytes < kPageBytesMax;
  };
  status.Update(database_->Read(kRecordsAfter, add, after.kind, after.key));
  if (!status.ok()) return status;
  return page;
}

StatusOr<JsonRows> StateTable::FindStates(const JsonQuery& query) {
  JsonScan scan(query);
  const Status scanned = database_->RunWatched([&] {
    const StatusOr<std::vector<IndexTable>> tables = indexes_.TablesOf(query.kind);
    if (!tables.ok()) return tables.status();
    const StatusOr<bool> by_index = ScanIndex(*database_, *tables, query, scan);
    return by_index.value_or(true) ? by_index.status() : history_.Scan(query, scan);
  });
  if (!scanned.ok()) return scanned;
  return scan.Finish(kHistoryPageBytes, [&](const std::string& key) -> StatusOr<StateSnapshot> {
    StatusOr<StoredState> state = FindRecord({query.kind, key});
    if (!state.ok()) return state.status();
    return FoldSenders(std::move(state->snapshot),
                       std::bind_front(&GrainRows::Read, &rows_, state->id));
  });
}

StatusOr<std::vector<StoredRevision>> StateTable::ReadStates(const GrainId& after,
                                                             size_t count_max) {
  std::vector<StoredRevision> page;
  Status status;
  size_t bytes = 0;
  const auto add = [&](const SqliteStatement& row) {
    if (row.Text(9) != after.kind || page.size() >= count_max) return false;
    StatusOr<StoredState> state = StateIn(row, GrainId(after.kind, row.Text(10)));
    const StatusOr<std::string> json = state.ok() ? history_.JsonOf(state->id) : state.status();
    status = json.status();
    if (!status.ok()) return false;
    bytes += state->snapshot.data.size();
    page.push_back(
        {state->id.key, Unsigned(row.Number(0)), std::move(state->snapshot), !json->empty()});
    return bytes < kPageBytesMax;
  };
  status.Update(database_->Read(kRecordsAfter, add, after.kind, after.key));
  if (!status.ok()) return status;
  return page;
}

// INSERT OR REPLACE would not run the triggers of a deletion (https://www.sqlite.org/lang_conflict.html).
StatusOr<std::vector<std::string>> StateTable::ReplaceJson(const std::string& kind,
                                                           const std::vector<NewJson>& rows) {
  if (Status created = history_.Create(); !created.ok()) return created;
  std::vector<std::string> missed;
  for (const NewJson& row : rows) {
    const GrainId id(kind, row.key);
    const StatusOr<bool> is_unchanged = IsAt(id, row.revision);
    if (!is_unchanged.ok()) return is_unchanged.status();
    if (!*is_unchanged) {
      missed.push_back(row.key);
      continue;
    }
    const Status replaced = indexes_.Guard(id, [&] {
      const Status deleted =
          database_->Run("DELETE FROM grain_json WHERE kind = ? AND key = ?", id.kind, id.key);
      return deleted.ok() ? history_.OnSaved(id, {.data = {}, .marks = {}, .json = row.json})
                          : deleted;
    });
    if (!replaced.ok()) return replaced;
  }
  return missed;
}

StatusOr<IndexProgress> StateTable::BuildIndexes(const IndexPlan& plan) {
  const Status created = history_.Create();
  return created.ok() ? indexes_.Build(plan) : created;
}

StatusOr<SqlRows> StateTable::Select(const SqlStatement& statement, size_t rows_max) {
  SqlRows rows;
  const auto add = [&](const SqliteStatement& row) {
    rows.emplace_back();
    for (int i = 0; i < row.columns(); ++i) rows.back().push_back(row.AsText(i));
    return rows.size() < rows_max;
  };
  const Status read =
      database_->RunWatched([&] { return database_->RunOfProgram(statement, add); });
  if (!read.ok()) return read;
  return rows;
}

Status StateTable::ExportAll(std::string_view kind, const StateCatalog::Visitor& visit) {
  if (Status feeds = history_.ExportFeeds(kind, visit); !feeds.ok()) return feeds;
  for (GrainId after(kind, "");;) {
    StatusOr<std::vector<StoredState>> page = Page(after, /*folds=*/false);
    if (!page.ok()) return page.status();
    std::erase_if(*page, [kind](const auto& s) { return !kind.empty() && s.id.kind != kind; });
    if (page->empty()) return history_.ExportOffsetsAndEvents(kind, visit);
    for (StoredState& state : *page) {
      StatusOr<std::string> json = history_.JsonOf(state.id);
      if (!json.ok()) return json.status();
      state.snapshot.json = *std::move(json);
      Status visited = ExportWithRows(state, rows_.SourceOf(state.id), visit);
      if (!visited.ok()) return visited;
    }
    after = page->back().id;
  }
}

bool StateTable::HasSnapshots() const {
  return write_ahead_ && !database_->HasMoved() && database_->MovedLogFile().empty();
}

StatusOr<bool> StateTable::ExportsFromSnapshot() {
  StatusOr<bool> has_history = history_.Exist();
  if (has_history.value_or(true)) return has_history;
  if (HasSnapshots()) return true;
  const StatusOr<int64_t> has_rows = database_->ReadNumber("SELECT 1 FROM grain_row LIMIT 1");
  if (!has_rows.ok()) return has_rows.status();
  return *has_rows != 0 && !write_ahead_;
}

StatusOr<RowPage> StateTable::ReadRows(const StateClaim& claim, const RowRange& range) {
  const StatusOr<bool> is_owner = IsAt(claim.id, claim.revision);
  if (!is_owner.ok()) return is_owner.status();
  if (!*is_owner) return Refuse("read", claim);
  return rows_.Read(claim.id, range);
}

StatusOr<std::vector<WakeUp>> StateTable::ReadWakeUps(const WakeUpRange& range) {
  return rows_.ReadWakeUps(range);
}

// A trigger deletes the rows.
Status StateTable::DeleteAll() {
  Status deleted = indexes_.DropAll();
  if (deleted.ok()) deleted = database_->Execute("DELETE FROM grain_state");
  return deleted.ok() ? history_.Import({}) : deleted;
}

StatusOr<ClaimedState> StateTable::Claim(const GrainId& id, const Epoch& epoch) {
  uint64_t revision = retired_revision_;
  StatusOr<StoredState> stored = FindRecord(id, &revision);
  if (!stored.ok()) return stored.status();
  if (epoch < stored->epoch) return Refusal("claim", id, epoch, stored->epoch);
  ClaimedState claimed{{id, epoch, revision + 1}, stored->exists, std::move(stored->snapshot)};
  claimed.keeps_rows = true;
  const Status written = database_->Run(
      "INSERT INTO grain_state (kind, key, revision, opening, home_term, incarnation, "
      "view_version, counter) VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT (kind, key) DO UPDATE "
      "SET revision = revision + 1, opening = excluded.opening, home_term = excluded.home_term, "
      "incarnation = excluded.incarnation, view_version = excluded.view_version, counter = "
      "excluded.counter",
      id.kind, id.key, Signed(claimed.claim.revision), Signed(opening_), Signed(epoch.home_term),
      Signed(epoch.incarnation), Signed(epoch.view_version), Signed(epoch.counter));
  if (!written.ok()) return written;
  return claimed;
}

size_t StateTable::RowBytes(const GrainId& id, const StateSnapshot& snapshot) {
  size_t bytes = kRowOverheadBytes + id.kind.size() + id.key.size() + snapshot.data.size();
  for (const auto& [source, sequence] : snapshot.marks)
    bytes += 2 * sizeof sequence + source.size();
  size_t largest = 0;
  if (snapshot.rows.has_value()) {
    for (const StoredRow& row : snapshot.rows->changes) {
      largest = std::max(largest, row.part.size() + BytesOfRow(row));
    }
  }
  return bytes + largest + HistoryBytes(snapshot);
}

StatusOr<bool> StateTable::WriteRecord(const StateClaim& claim, const StateSnapshot& snapshot) {
  const std::string marks = EncodeMarks(snapshot.marks);
  const auto update = [&](const char* sql, const auto&... more) -> StatusOr<bool> {
    const Status written =
        database_->Run(sql, int64_t{snapshot.schema_version}, Blob{snapshot.data}, Blob{marks},
                       claim.id.kind, claim.id.key, Signed(claim.revision), more...);
    if (!written.ok()) return written;
    return database_->changes() == 1;
  };
  // Most saves change neither column, so one statement suffices, and it writes no index of wake-ups.
  const int64_t has_rows{snapshot.rows.has_value()};
  StatusOr<bool> passed = update(
      "UPDATE grain_state SET revision = revision + 1, schema_version = ?, data = ?, marks = ? "
      "WHERE kind = ? AND key = ? AND revision = ? AND has_rows = ? AND wake_ns IS ?",
      has_rows, snapshot.wake_at);
  if (passed.value_or(true)) return passed;
  passed = update(
      "UPDATE grain_state SET revision = revision + 1, schema_version = ?1, data = ?2, marks = ?3, "
      "has_rows = ?7, wake_ns = ?8 WHERE kind = ?4 AND key = ?5 AND revision = ?6",
      has_rows, snapshot.wake_at);
  if (!passed.value_or(false) || snapshot.rows.has_value()) return passed;
  if (Status swept = rows_.Sweep(claim.id, {}); !swept.ok()) return swept;
  return true;
}

Status StateTable::WriteAll(const StateClaim& claim, const StateSnapshot& snapshot) {
  const StatusOr<bool> passed = WriteRecord(claim, snapshot);
  if (!passed.ok()) return passed.status();
  if (!*passed) return Refuse("save", claim);
  Status added = history_.OnSaved(claim.id, snapshot);
  if (added.ok() && snapshot.rows.has_value()) added = rows_.Write(claim.id, *snapshot.rows);
  return added;
}

StatusOr<StateClaim> StateTable::Save(const StateClaim& claim, const StateSnapshot& snapshot) {
  const Status written = snapshot.json.empty()
                             ? WriteAll(claim, snapshot)
                             : indexes_.Guard(claim.id, [&] { return WriteAll(claim, snapshot); });
  if (!written.ok()) return written;
  return StateClaim{claim.id, claim.epoch, claim.revision + 1};
}

StatusOr<std::vector<StateClaim>> StateTable::SaveAll(const std::vector<StateWrite>& writes) {
  if (Status begun = database_->Run("SAVEPOINT all_grains"); !begun.ok()) return begun;
  std::vector<StateClaim> claims;
  for (const auto& [claim, snapshot] : writes) {
    StatusOr<StateClaim> saved = Save(claim, snapshot);
    if (saved.ok()) {
      claims.push_back(*std::move(saved));
      continue;
    }
    if (!absl::IsAborted(saved.status()) && !absl::IsAlreadyExists(saved.status()))
      return saved.status();
    history_.OnRollback();
    const Status undone = database_->Execute("ROLLBACK TO all_grains; RELEASE all_grains");
    return undone.ok() ? saved.status() : undone;
  }
  if (Status ended = database_->Run("RELEASE all_grains"); !ended.ok()) return ended;
  return claims;
}

StatusOr<StateClaim> StateTable::Clear(const StateClaim& claim) {
  const char* const sql =
      "UPDATE grain_state SET revision = revision + 1, schema_version = NULL, data = NULL, "
      "marks = NULL, has_rows = 0, wake_ns = NULL WHERE kind = ? AND key = ? AND revision = ?";
  Status status = database_->Run(sql, claim.id.kind, claim.id.key, Signed(claim.revision));
  if (!status.ok()) return status;
  if (database_->changes() == 0) return Refuse("clear", claim);
  status = history_.OnCleared(claim.id);
  if (status.ok()) status = rows_.Sweep(claim.id, {});
  if (!status.ok()) return status;
  return StateClaim{claim.id, claim.epoch, claim.revision + 1};
}

StatusOr<bool> StateTable::Retire(const StateClaim& claim) {
  const Status written = database_->Run(
      "DELETE FROM grain_state WHERE kind = ? AND key = ? AND revision = ? AND schema_version IS "
      "NULL",
      claim.id.kind, claim.id.key, Signed(claim.revision));
  if (!written.ok()) return written;
  if (database_->changes() == 0) return false;
  retired_revision_ = std::max(retired_revision_, claim.revision);
  return true;
}

Status StateTable::Refuse(const char* operation, const StateClaim& claim) {
  Epoch stored{};
  const auto take = [&stored](const SqliteStatement& row) {
    stored = StoredEpoch(row);
    return false;
  };
  const Status read = database_->Read(kFindRecord, take, claim.id.kind, claim.id.key);
  if (!read.ok()) return read;
  return Refusal(operation, claim.id, claim.epoch, stored);
}

StatusOr<uint64_t> StateTable::NextRun() {
  const StatusOr<int64_t> last =
      database_->ReadNumber("UPDATE runs SET last = last + 1 RETURNING last");
  if (!last.ok()) return last.status();
  return Unsigned(*last);
}

}  // namespace quern::internal
