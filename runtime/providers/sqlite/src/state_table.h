// The records of a state file. Implements claims, saves and clears as StateStore defines them. Each
// operation is one step inside a transaction that the caller begins and commits. It also sets the
// file's journal mode and how commits are synced.
//
// Only one process at a time has the file open, and each opening has a number. A claim from an
// earlier opening therefore belongs to a process that has ended, so epochs are compared only within
// one opening. This lets a program switch between a single System and a cluster, which number their
// epochs independently.
//
// Not thread-safe.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_STATE_TABLE_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_STATE_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "file_format.h"
#include "grain_rows.h"
#include "history_rows.h"
#include "json_indexes.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/state_catalog.h"
#include "quern/runtime/status.h"
#include "sqlite_database.h"

namespace quern::internal {

class StateTable {
 public:
  // Opens the file, and creates or migrates its tables. Fails with the codes of
  // SqliteStateStore::Open.
  static StatusOr<std::unique_ptr<StateTable>> Open(const std::string& path, Logger& logger);

  // Opens the file read-only, beside a process that may use it. Find() and Page() show one moment.
  static StatusOr<std::unique_ptr<StateTable>> OpenSnapshot(const std::string& path);

  // Begins a transaction. If `durable` is true, Commit() returns when the records are on disk.
  // Otherwise a power failure may undo the transaction, together with all later ones that were not
  // synced.
  Status Begin(bool durable);
  // Commits the transaction. Rolls it back if that fails.
  //   DEADLINE_EXCEEDED    the outcome is unknown
  //   FAILED_PRECONDITION  the transaction is durable, and the file or its log has left its path
  Status Commit();
  void Rollback();

  // The caller must roll the transaction back after any error except these:
  //   ABORTED         (stale_epoch) the caller is an older owner; nothing was written
  //   ALREADY_EXISTS  the JSON would repeat a unique value; nothing of that grain was written
  StatusOr<ClaimedState> Claim(const GrainId& id, const Epoch& epoch);
  StatusOr<StateClaim> Save(const StateClaim& claim, const StateSnapshot& snapshot);
  StatusOr<std::vector<StateClaim>> SaveAll(const std::vector<StateWrite>& writes);
  StatusOr<StateClaim> Clear(const StateClaim& claim);
  StatusOr<bool> Retire(const StateClaim& claim);  // returns true if it has deleted the row
  Status DeleteAll();
  StatusOr<uint64_t> NextRun();
  StatusOr<StoredState> Find(const GrainId& id) { return Folded(FindRecord(id)); }
  // Returns some of the states that exist and whose id follows `after`, in order; none at the end.
  StatusOr<std::vector<StoredState>> Page(const GrainId& after, bool folds);
  StatusOr<JsonRows> FindStates(const JsonQuery& query);
  // As in KindTables.
  StatusOr<std::vector<StoredRevision>> ReadStates(const GrainId& after, size_t count_max);
  StatusOr<std::vector<std::string>> ReplaceJson(const std::string& kind,
                                                 const std::vector<NewJson>& rows);
  StatusOr<IndexProgress> BuildIndexes(const IndexPlan& plan);
  StatusOr<SqlRows> Select(const SqlStatement& statement, size_t rows_max);
  // As HistoryArchive::ExportAll(), for a snapshot.
  Status ExportAll(std::string_view kind, const StateCatalog::Visitor& visit);
  // Returns false if an export should use Page() instead: the file has only records, or a second
  // connection would not see it, or would block its saves without need.
  StatusOr<bool> ExportsFromSnapshot();
  // Returns true if a second connection would see the file, and would not block its saves.
  bool HasSnapshots() const;
  // Copies as much of the write-ahead log into the file as readers allow. Call it outside a transaction.
  void Checkpoint() { database_->Execute("PRAGMA wal_checkpoint(PASSIVE)").IgnoreError(); }
  // Sets the check that can interrupt a query or the statements of a projection.
  void Watch(std::function<Status()> check) { database_->Watch(std::move(check)); }

  // As in RowStore. They need no transaction, because no other connection saves.
  StatusOr<RowPage> ReadRows(const StateClaim& claim, const RowRange& range);
  StatusOr<std::vector<WakeUp>> ReadWakeUps(const WakeUpRange& range);

  HistoryRows& history() { return history_; }
  const std::string& path() const { return database_->path(); }

  // Returns an upper bound of the size of any row that a save writes, to which value_bytes_max() applies.
  static size_t RowBytes(const GrainId& id, const StateSnapshot& snapshot);
  size_t value_bytes_max() const { return database_->value_bytes_max(); }

 private:
  explicit StateTable(std::unique_ptr<SqliteDatabase> database) : database_(std::move(database)) {}

  Status SetUp(Logger& logger);
  Status CheckFormat(bool writes);
  Status BeginOpening();
  StatusOr<StoredState> StateIn(const SqliteStatement& row, GrainId id) const;
  // Sets `revision` only if the grain has a record.
  StatusOr<StoredState> FindRecord(const GrainId& id, uint64_t* revision = nullptr);
  StatusOr<bool> IsAt(const GrainId& id, uint64_t revision);
  StatusOr<StoredState> Folded(StatusOr<StoredState> state);
  // Returns false if the claim is stale. It deletes the grain's rows if the snapshot has none.
  StatusOr<bool> WriteRecord(const StateClaim& claim, const StateSnapshot& snapshot);
  Status WriteAll(const StateClaim& claim, const StateSnapshot& snapshot);
  Status Refuse(const char* operation, const StateClaim& claim);

  const std::unique_ptr<SqliteDatabase> database_;
  HistoryRows history_{*database_};
  GrainRows rows_{*database_};
  JsonIndexes indexes_{*database_};
  bool has_row_tables_ = false;  // a snapshot may show a file from before them
  uint64_t opening_ = 0;
  uint64_t retired_revision_ = 0;  // the highest of this opening; new rows begin above it
  bool write_ahead_ = false;
  bool synced_ = true;  // the current setting of the connection
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_STATE_TABLE_H_
