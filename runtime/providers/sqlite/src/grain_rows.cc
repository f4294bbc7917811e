#include "grain_rows.h"

#include <string>

#include "quern/runtime/check.h"
#include "quern/runtime/internal/history_tables.h"

namespace quern::internal {
namespace {

StoredRow StoredRowIn(const SqliteStatement& row) {
  StoredRow stored{row.Text(0), std::string(row.Bytes(1)), std::string(row.Bytes(2))};
  if (!row.IsNull(3)) stored.due = WallTime(Duration(row.Number(3)));
  return stored;
}

}  // namespace

Status GrainRows::Write(const GrainId& id, const RowWrite& write) {
  QUERN_DCHECK(database_.in_transaction());
  for (const RowSweep& sweep : write.sweeps) {
    if (Status swept = Sweep(id, sweep); !swept.ok()) return swept;
  }
  for (const StoredRow& row : write.changes) {
    if (Status changed = Change(id, row); !changed.ok()) return changed;
  }
  return absl::OkStatus();
}

Status GrainRows::Sweep(const GrainId& id, const RowSweep& sweep) {
  if (sweep.part.empty()) {
    return database_.Run("DELETE FROM grain_row WHERE kind = ? AND key = ?", id.kind, id.key);
  }
  if (!sweep.due_before.has_value()) {
    return database_.Run("DELETE FROM grain_row WHERE kind = ? AND key = ? AND part = ?", id.kind,
                         id.key, sweep.part);
  }
  return database_.Run(
      "DELETE FROM grain_row WHERE rowid IN (SELECT rowid FROM grain_row INDEXED BY grain_row_due "
      "WHERE kind = ? AND key = ? AND part = ? AND due_ns < ? ORDER BY due_ns LIMIT ?)",
      id.kind, id.key, sweep.part, sweep.due_before, int64_t{kRowsPerSweep});
}

Status GrainRows::Change(const GrainId& id, const StoredRow& row) {
  if (!row.data.has_value()) {
    return database_.Run(
        "DELETE FROM grain_row WHERE kind = ? AND key = ? AND part = ? AND row_key = ?", id.kind,
        id.key, row.part, Blob{row.key});
  }
  return database_.Run(
      "INSERT INTO grain_row VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT (kind, key, part, row_key) "
      "DO UPDATE SET due_ns = excluded.due_ns, data = excluded.data",
      id.kind, id.key, row.part, Blob{row.key}, row.due, Blob{*row.data});
}

StatusOr<RowPage> GrainRows::Read(const GrainId& id, const RowRange& range) {
  RowPage page;
  size_t bytes = 0;
  const auto add = [&](const SqliteStatement& row) {
    page.has_more =
        !page.rows.empty() && (page.rows.size() >= range.count_max || bytes >= kHistoryPageBytes);
    if (!page.has_more) bytes += BytesOfRow(page.rows.emplace_back(StoredRowIn(row)));
    return !page.has_more;
  };
  const std::string to = range.to.has_value() ? *range.to : std::string(kRowKeyBytesMax, '\xFF');
  const Status read = database_.Read(
      "SELECT part, row_key, data, due_ns FROM grain_row WHERE kind = ? AND key = ? AND part = ? "
      "AND row_key BETWEEN ? AND ? ORDER BY row_key",
      add, id.kind, id.key, range.part, Blob{range.from}, Blob{to});
  if (!read.ok()) return read;
  return page;
}

StatusOr<std::vector<WakeUp>> GrainRows::ReadWakeUps(const WakeUpRange& range) {
  std::vector<WakeUp> page;
  const auto add = [&](const SqliteStatement& row) {
    if (page.size() == range.count_max) return false;
    page.push_back({WallTime(Duration(row.Number(0))), {row.Text(1), row.Text(2)}});
    return true;
  };
  const WakeUp after = range.after.value_or(WakeUp{WallTime::min()});
  const Status read = database_.Read(
      "SELECT wake_ns, kind, key FROM grain_state INDEXED BY grain_state_wake "
      "WHERE (wake_ns, kind, key) > (?, ?, ?) AND wake_ns <= ? ORDER BY wake_ns, kind, key",
      add, after.due, after.id.kind, after.id.key, range.due_by);
  if (!read.ok()) return read;
  return page;
}

RowSource GrainRows::SourceOf(const GrainId& id) {
  return [this, &id](const std::function<bool(StoredRow)>& visit) {
    return database_.Read(
        "SELECT part, row_key, data, due_ns FROM grain_row WHERE kind = ? AND key = ?",
        [&](const SqliteStatement& row) { return visit(StoredRowIn(row)); }, id.kind, id.key);
  };
}

}  // namespace quern::internal
