#include "quern/runtime/internal/row_archive.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/record_format.h"
#include "state/export_format.h"

namespace quern::internal {
namespace {

// A grain refuses a record with a part that it lacks, and its error has this name.
constexpr char kUnfinishedImportPart[] = "unfinished import (repeat it)";

StateSnapshot UnfinishedImport(const StoredState& part, size_t rows) {
  RecordContent content;
  content.parts[kUnfinishedImportPart].head = std::to_string(rows);
  StateSnapshot snapshot = EncodeRecord(content);
  snapshot.marks = part.snapshot.marks;
  return snapshot;
}

// Counts the rows of a record that is not folded, as FoldRows() does for the others.
class RowCensus {
 public:
  explicit RowCensus(const StateSnapshot& snapshot)
      : content_(DecodeRecord(snapshot).value_or(RecordContent())) {}

  void Add(const StoredRow& row) {
    const auto part = content_.parts.find(row.part);
    if (part != content_.parts.end() && !part->second.recent.contains(row.key)) ++found_[row.part];
  }

  Status Check() {
    for (const auto& [name, part] : content_.parts) {
      uint64_t count = found_[name];
      for (const auto& [key, row] : part.recent) count += row.data.has_value() ? 1U : 0U;
      if (!part.has_rows || part.last_due.has_value() || count == part.count) continue;
      return absl::DataLossError(absl::StrCat("its part ", name, " has ", count,
                                              " rows, and its record names ", part.count,
                                              ": restore or delete this state"));
    }
    return absl::OkStatus();
  }

 private:
  const RecordContent content_;
  std::map<std::string, uint64_t> found_;
};

class RowJoiner {
 public:
  explicit RowJoiner(StateCatalog::Visitor save) : save_(std::move(save)) {}

  Status operator()(const StoredState& record) {
    if (record.id.kind == kRowsPart) return AddRows(record);
    if (id_.kind.empty()) return HasRows(record.snapshot) ? LacksRows(record.id) : save_(record);
    if (record.id != id_) return LacksRecord();
    Status saved = Save(record.snapshot);
    id_ = {};
    saved_rows_ = 0;
    return saved;
  }

 private:
  Status AddRows(const StoredState& part) {
    if (bytes_ >= kImportedRowBytes) {
      Status saved = Save(UnfinishedImport(part, saved_rows_ + rows_.size()));
      if (!saved.ok()) return saved;
    }
    StatusOr<GrainId> id = AppendRowsOfRecord(part, rows_);
    if (!id.ok()) return id.status();
    if (!id_.kind.empty() && *id != id_) return LacksRecord();
    id_ = *std::move(id);
    bytes_ += part.snapshot.data.size();
    return absl::OkStatus();
  }

  Status Save(StateSnapshot snapshot) {
    RowWrite write{.changes = std::exchange(rows_, {})};
    if (saved_rows_ == 0) write.sweeps.emplace_back();
    saved_rows_ += write.changes.size();
    bytes_ = 0;
    snapshot.rows = std::move(write);
    return save_({.id = id_, .exists = true, .snapshot = std::move(snapshot)});
  }

  Status LacksRecord() const {
    return absl::DataLossError("import states: the rows of " + id_.ToString() +
                               " lack their state: export them again");
  }

  StateCatalog::Visitor save_;
  GrainId id_;  // empty between two grains
  std::vector<StoredRow> rows_;
  size_t bytes_ = 0;
  size_t saved_rows_ = 0;
};

}  // namespace

StateSnapshot UnfinishedImport() { return UnfinishedImport(StoredState(), 0); }

Status FoldSmallRows(StoredState& state, const RowSource& rows) {
  if (!HasRows(state.snapshot)) return absl::OkStatus();
  std::vector<StoredRow> all;
  size_t bytes = 0;
  Status read = rows([&](StoredRow row) {
    bytes += BytesOfRow(all.emplace_back(std::move(row)));
    return bytes <= kFoldedRowBytesMax;
  });
  if (!read.ok() || bytes > kFoldedRowBytesMax) return read;
  StatusOr<StateSnapshot> folded = FoldRows(state.snapshot, std::move(all));
  if (folded.ok()) state.snapshot = *std::move(folded);
  return absl::OkStatus();
}

StatusOr<StateSnapshot> FoldSenders(StateSnapshot snapshot,
                                    const std::function<StatusOr<RowPage>(const RowRange&)>& read) {
  StatusOr<RecordContent> content = DecodeRecord(snapshot);
  if (!content.ok() || !content->parts.contains(kSendersPart)) return snapshot;
  std::erase_if(content->parts, [](const auto& part) { return part.first != kSendersPart; });
  std::vector<StoredRow> rows;
  RowRange range{.part = std::string(kSendersPart)};
  for (bool has_more = content->parts.begin()->second.has_rows; has_more;) {
    StatusOr<RowPage> page = read(range);
    if (!page.ok()) return page.status();
    for (StoredRow& row : page->rows) rows.push_back(std::move(row));
    has_more = page->has_more;
    if (has_more) range.from = rows.back().key + '\0';
  }
  return FoldRows(EncodeRecord(*content), std::move(rows));
}

Status ExportWithRows(StoredState state, const RowSource& rows,
                      const StateCatalog::Visitor& visit) {
  if (!HasRows(state.snapshot)) return visit(state);
  RowCensus census(state.snapshot);
  std::vector<StoredRow> page;
  size_t bytes = 0;
  bool folds = true;
  Status status;
  const Status read = rows([&](StoredRow row) {
    census.Add(row);
    bytes += BytesOfRow(page.emplace_back(std::move(row)));
    if (bytes <= kFoldedRowBytesMax) return true;
    folds = false;
    bytes = 0;
    status = visit(RecordOfRows(state, std::exchange(page, {})));
    return status.ok();
  });
  status.Update(read);
  if (status.ok() && !folds && !page.empty()) status = visit(RecordOfRows(state, page));
  if (!status.ok()) return status;
  status = census.Check();
  if (status.ok() && folds) {
    StatusOr<StateSnapshot> folded = FoldRows(std::move(state.snapshot), std::move(page));
    status = folded.status();
    state.snapshot = std::move(folded).value_or(StateSnapshot());
  }
  if (status.ok()) return visit(state);
  return absl::DataLossError(absl::StrCat("export ", state.id.ToString(), ": ", status.message()));
}

StateCatalog::Visitor JoinRows(StateCatalog::Visitor save) { return RowJoiner(std::move(save)); }

bool IsUnfinishedImport(const StateSnapshot& snapshot) {
  if (snapshot.data.find(kUnfinishedImportPart) == std::string::npos) return false;
  const StatusOr<RecordContent> content =
      DecodeRecord({snapshot.data, snapshot.schema_version, {}});
  return content.ok() && content->parts.contains(kUnfinishedImportPart);
}

Status PrepareImport(const GrainId& id, bool keeps_rows, StateSnapshot& snapshot) {
  snapshot.wake_at = keeps_rows ? WakeUpOf(snapshot) : std::nullopt;
  return keeps_rows || !snapshot.rows.has_value() ? absl::OkStatus() : CannotImportRows(id);
}

Status CannotImportRows(const GrainId& id) {
  return absl::FailedPreconditionError(
      absl::StrCat("the state of ", id.ToString(), " has more than ", kFoldedRowBytesMax >> 20,
                   " MiB of rows, and the target keeps no rows: use SQLite or PostgreSQL"));
}

}  // namespace quern::internal
