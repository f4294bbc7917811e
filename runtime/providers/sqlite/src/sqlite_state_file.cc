#include "quern/runtime/internal/sqlite_state_file.h"

#include <memory>
#include <vector>

#include "no_size_signal.h"
#include "state_table.h"

namespace quern::internal {

Status ReadSqliteStates(const std::string& path, const StateCatalog::Visitor& visit) {
  return ReadSqliteKind(path, "", visit);
}

Status ReadSqliteKind(const std::string& path, const std::string& kind,
                      const StateCatalog::Visitor& visit) {
  const StatusOr<std::unique_ptr<StateTable>> table = StateTable::OpenSnapshot(path);
  if (!table.ok()) return table.status();
  return (*table)->ExportAll(kind, visit);
}

Status ReplaceSqliteStates(const std::string& path,
                           const std::function<Status(const StateCatalog::Visitor&)>& source) {
  const NoSizeSignal no_size_signal;
  const StatusOr<std::unique_ptr<StateTable>> opened = StateTable::Open(path, NullLogger());
  if (!opened.ok()) return opened.status();
  StateTable& table = **opened;
  Status status = table.Begin(/*durable=*/true);
  if (status.ok()) status = table.DeleteAll();
  if (status.ok()) {
    status = source([&table](const StoredState& state) {
      if (IsHistoryPart(state)) {
        const StatusOr<HistoryPart> part = PartOfRecord(state);
        return part.ok() ? table.history().Import(*part) : part.status();
      }
      StateSnapshot snapshot = state.snapshot;
      if (Status fits = PrepareImport(state.id, /*keeps_rows=*/true, snapshot); !fits.ok())
        return fits;
      const StatusOr<ClaimedState> claimed = table.Claim(state.id, {});
      return claimed.ok() ? table.Save(claimed->claim, snapshot).status() : claimed.status();
    });
  }
  if (status.ok()) return table.Commit();
  table.Rollback();
  return status;
}

StatusOr<uint64_t> ReadSqliteRuns(const std::string& path) {
  const auto database = SqliteDatabase::Open(path, /*read_only=*/true);
  if (!database.ok()) return database.status();
  const StatusOr<int64_t> last = (*database)->ReadNumber("SELECT last FROM runs");
  if (!last.ok()) return last.status();
  return static_cast<uint64_t>(*last);
}

Status RaiseSqliteRuns(const std::string& path, uint64_t last) {
  const NoSizeSignal no_size_signal;
  const auto database = SqliteDatabase::Open(path);
  if (!database.ok()) return database.status();
  return (*database)->Execute("UPDATE runs SET last = max(last, " + std::to_string(last) + ")");
}

}  // namespace quern::internal
