#include "json_indexes.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <absl/strings/substitute.h>

namespace quern::internal {
namespace {

constexpr int64_t kFilledRowsMax = 1000;  // by one slice
constexpr int64_t kReadRowsMax = 4000;    // likewise
constexpr char kNumberMark = '#';         // before the path of a field in grain_index
constexpr char kRealMark = '%';           // likewise

std::string TableName(const std::string& kind, const JsonIndex& index) {
  return absl::StrCat(index.is_unique ? "grain_unique_" : "grain_index_",
                      absl::Hex(StableHash({kind, index.Digest()}, 0), absl::kZeroPad16));
}

std::string PathOf(const JsonField& field) {
  return absl::StrCat("'$.", absl::StrJoin(field.path, "."), "'");
}

// Follows ValueOfField(). json_extract() would turn a bool into a number (https://www.sqlite.org/json1.html#jex).
std::string ValueIn(const char* row, const JsonField& field) {
  if (field.is_real) {
    return absl::Substitute(
        "CASE WHEN json_type($0.json, $1) IN ('integer', 'real') THEN max(json_extract($0.json, "
        "$1), $3) ELSE CASE json_extract($0.json, $1) WHEN 'Infinity' THEN 9e999 WHEN '-Infinity' "
        "THEN $3 ELSE $2 END END",
        row, PathOf(field), kAbsentInIndex, kLowestInIndex);
  }
  const char* const pattern = field.is_number
                                  ? "CASE WHEN json_type($0.json, $1) IN ('integer', 'real') THEN "
                                    "json_extract($0.json, $1) ELSE $2 END"
                                  : "CASE coalesce(json_type($0.json, $1), 'null') WHEN 'null' "
                                    "THEN $2 WHEN 'true' THEN 'true' WHEN 'false' "
                                    "THEN 'false' ELSE json_extract($0.json, $1) || '' END";
  return absl::Substitute(pattern, row, PathOf(field), kAbsentInIndex);
}

std::string EntryOf(const char* row, const JsonIndex& index) {
  std::string values;
  for (const JsonField& field : index.fields) absl::StrAppend(&values, ValueIn(row, field), ", ");
  return absl::StrCat(values, row, ".key");
}

// With two paths, json_extract() returns the text of a value.
std::string ExactValueIn(const char* row, const JsonField& field) {
  const std::string text = absl::Substitute("json_extract($0.json, $1, $1)", row, PathOf(field));
  return field.is_real ? absl::StrCat("replace(", text, ", '[-0,-0]', '[0,0]')") : text;
}

// Large numbers are rounded in the table.
std::string HasRival(const char* row, const std::string& table, const JsonField& field) {
  return absl::Substitute(
      "$2 <> $3 AND EXISTS (SELECT 1 FROM $1 i CROSS JOIN grain_json o ON o.kind = $0.kind AND "
      "o.key = i.key WHERE i.v0 = $2 AND i.key <> $0.key AND $4 = $5)",
      row, table, ValueIn(row, field), kAbsentInIndex, ExactValueIn("o", field),
      ExactValueIn(row, field));
}

IndexTable TableIn(const SqliteStatement& row) {
  IndexTable table{row.Text(0), {}, row.IsNull(2) ? std::nullopt : std::optional(row.Text(2))};
  const std::vector<std::string> names = absl::StrSplit(row.Text(1), ' ');
  for (const std::string& name : names) {
    const bool is_real = name.starts_with(kRealMark);
    const bool is_number = is_real || name.starts_with(kNumberMark);
    table.fields.push_back(
        {absl::StrSplit(name.substr(is_number ? 1 : 0), '.'), is_number, is_real});
  }
  return table;
}

}  // namespace

StatusOr<std::vector<IndexTable>> JsonIndexes::TablesOf(const std::string& kind) {
  const StatusOr<int64_t> exist =
      database_.ReadNumber("SELECT 1 FROM sqlite_schema WHERE name = 'grain_index'");
  if (!exist.ok()) return exist.status();
  std::vector<IndexTable> tables;
  if (*exist == 0) return tables;
  const auto add = [&tables](const SqliteStatement& row) {
    tables.push_back(TableIn(row));
    return true;
  };
  const Status read = database_.Read(
      "SELECT name, fields, filled_to FROM grain_index WHERE ? IN ('', kind)", add, kind);
  if (!read.ok()) return read;
  return tables;
}

Status JsonIndexes::Create(const std::string& kind, const JsonIndex& index) {
  has_unique_.reset();
  const std::string table = TableName(kind, index);
  std::string columns;
  std::vector<std::string> names;
  for (const JsonField& field : index.fields) {
    absl::StrAppend(&columns, "v", names.size(), ", ");
    names.push_back(std::string(field.is_number ? 1 : 0, field.is_real ? kRealMark : kNumberMark) +
                    absl::StrJoin(field.path, "."));
  }
  std::string check;
  if (index.is_unique) {
    check = absl::StrCat("SELECT RAISE(ABORT, '", kRepeatedValueMark, index.ToString(), "') WHERE ",
                         HasRival("new", table, index.fields.front()), ";");
  }
  return database_.Execute(absl::Substitute(
      R"(CREATE TABLE IF NOT EXISTS grain_index (name TEXT NOT NULL PRIMARY KEY, kind TEXT NOT NULL, fields TEXT NOT NULL, filled_to TEXT);
INSERT INTO grain_index VALUES ('$0', '$1', '$2', '');
CREATE TABLE $0 ($3key TEXT, PRIMARY KEY ($3key)) WITHOUT ROWID;
CREATE TRIGGER $0_added AFTER INSERT ON grain_json WHEN new.kind = '$1' BEGIN $4 INSERT OR IGNORE INTO $0 VALUES ($5); END;
CREATE TRIGGER $0_deleted AFTER DELETE ON grain_json WHEN old.kind = '$1' BEGIN DELETE FROM $0 WHERE ($3key) = ($6); END)",
      table, absl::StrReplaceAll(kind, {{"'", "''"}}), absl::StrJoin(names, " "), columns, check,
      EntryOf("new", index), EntryOf("old", index)));
}

// Rounds shrink to one slice, so that frequent rollbacks cannot keep a build from ending.
void JsonIndexes::OnRollback() {
  has_unique_.reset();
  if (!rounds_.empty()) round_rows_max_ = std::max(round_rows_max_ / 2, kFilledRowsMax);
  rounds_.clear();
}

Status JsonIndexes::ReadInto(FillRound& round, const std::string& kind, const JsonIndex& index) {
  const int64_t wanted = std::min(round.size() + kReadRowsMax, round_rows_max_);
  Status read = database_.RunOfProgram(
      {absl::StrCat("SELECT ", EntryOf("j", index),
                    " FROM grain_json j WHERE kind = $1 AND key > $2 ORDER BY key LIMIT $3"),
       {kind, round.last_key(), wanted - round.size()}},
      [&](const SqliteStatement& row) {
        round.Add(index.fields, row);
        return true;
      });
  if (read.ok() && (round.size() < wanted || wanted == round_rows_max_))
    round.Sort(/*is_last=*/round.size() < wanted);
  return read;
}

// An insert takes the present values of its grain, and the triggers have seen each change since the read.
StatusOr<bool> JsonIndexes::Fill(const std::string& kind, const JsonIndex& index,
                                 const std::string& after) {
  const std::string table = TableName(kind, index);
  FillRound& round = rounds_.try_emplace(table, after).first->second;
  if (!round.is_sorted()) {
    if (Status read = ReadInto(round, kind, index); !read.ok()) return read;
    if (!round.is_sorted()) return true;
  }
  const std::string grain = " FROM grain_json j WHERE j.kind = ? AND j.key = ?";
  StatusOr<SqliteStatement> insert = database_.Prepare(
      absl::StrCat("INSERT OR IGNORE INTO ", table, " SELECT ", EntryOf("j", index), grain));
  StatusOr<SqliteStatement> rival =
      database_.Prepare("SELECT 1" + grain + " AND " + HasRival("j", table, index.fields.front()));
  if (!insert.ok() || !rival.ok()) return insert.ok() ? rival.status() : insert.status();
  for (int64_t rows = std::min(round.size(), kFilledRowsMax); rows > 0; --rows) {
    const std::string key = round.TakeKey();
    if (Status inserted = insert->Run(kind, key); !inserted.ok()) return inserted;
    const StatusOr<bool> has_rival = index.is_unique ? rival->Start(kind, key) : false;
    rival->Finish();
    if (!has_rival.ok()) return has_rival.status();
    if (*has_rival) return false;
  }
  if (round.size() != 0) return true;
  const Status noted = database_.Run(
      "UPDATE grain_index SET filled_to = CASE WHEN ? THEN NULL ELSE ? END WHERE name = ?",
      int64_t{round.is_last()}, round.last_key(), table);
  rounds_.erase(table);
  return noted.ok() ? StatusOr<bool>(true) : noted;
}

Status JsonIndexes::Drop(const std::string& table) {
  rounds_.erase(table);
  has_unique_.reset();
  return database_.Execute(
      absl::Substitute("DROP TRIGGER IF EXISTS $0_added; DROP TRIGGER IF EXISTS $0_deleted; DROP "
                       "TABLE IF EXISTS $0; DELETE FROM "
                       "grain_index WHERE name = '$0'",
                       table));
}

Status JsonIndexes::DropAll() {
  const StatusOr<std::vector<IndexTable>> tables = TablesOf("");
  if (!tables.ok()) return tables.status();
  Status status;
  for (const IndexTable& table : *tables) status.Update(Drop(table.name));
  return status;
}

StatusOr<IndexProgress> JsonIndexes::Build(const IndexPlan& plan) {
  const StatusOr<std::vector<IndexTable>> tables = TablesOf(plan.kind);
  if (!tables.ok()) return tables.status();
  const auto continues = [](const Status& step) {
    return step.ok() ? StatusOr<IndexProgress>(IndexProgress{false}) : step;
  };
  const auto name_of = std::bind_front(TableName, plan.kind);
  for (const IndexTable& table : *tables) {
    if (plan.drops_others && std::ranges::count(plan.indexes, table.name, name_of) == 0)
      return continues(Drop(table.name));
  }
  for (const JsonIndex& index : plan.indexes) {
    const auto table = std::ranges::find(*tables, name_of(index), &IndexTable::name);
    if (table == tables->end()) return continues(Create(plan.kind, index));
    const std::optional<std::string>& filled_to = table->filled_to;
    if (!filled_to.has_value()) continue;
    const StatusOr<bool> filled = Fill(plan.kind, index, *filled_to);
    if (!filled.ok()) rounds_.erase(table->name);
    if (filled.value_or(true)) return continues(filled.status());
    if (Status dropped = Drop(table->name); !dropped.ok()) return dropped;
    return IndexProgress{RepeatedValues(index)};
  }
  return IndexProgress{true};
}

Status JsonIndexes::Guard(const GrainId& id, const std::function<Status()>& write) {
  if (!has_unique_.has_value()) {
    const StatusOr<int64_t> found =
        database_.ReadNumber("SELECT 1 FROM sqlite_schema WHERE name GLOB 'grain_unique_*'");
    if (!found.ok()) return found.status();
    has_unique_ = *found != 0;
  }
  if (!*has_unique_) return write();
  if (Status begun = database_.Run("SAVEPOINT one_grain"); !begun.ok()) return begun;
  Status written = write();
  if (!written.ok() && !absl::IsAlreadyExists(written) && !absl::IsAborted(written)) return written;
  Status ended = written.ok() ? written : database_.Run("ROLLBACK TO one_grain");
  if (ended.ok()) ended = database_.Run("RELEASE one_grain");
  if (!ended.ok()) return ended;
  return absl::IsAlreadyExists(written) ? RepeatedValue(id, std::string(written.message()))
                                        : written;
}

}  // namespace quern::internal
