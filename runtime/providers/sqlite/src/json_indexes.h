// The indexes on the JSON of a state file (docs/internals/stores.md). CREATE INDEX would hold the only writer
// until it has read all rows. So each index is a table that is filled in slices. Triggers keep it, also while an
// older program uses the file.
//
// Not thread-safe. Each operation is one step inside a transaction of the caller. The database must outlive this object.

#ifndef QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_JSON_INDEXES_H_
#define QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_JSON_INDEXES_H_

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "fill_round.h"
#include "quern/runtime/internal/kind_tables.h"
#include "sqlite_database.h"

namespace quern::internal {

// Stands for an absent value, because the key of a table has no nulls. It is below all numbers and texts.
inline constexpr char kAbsentInIndex[] = "-9e999";

// The lowest of the other numbers in an index. Lower ones, such as negative infinity, are raised to it.
inline constexpr char kLowestInIndex[] = "-1e308";

// A table with the columns v0, v1 and so on, and key.
struct IndexTable {
  std::string name;
  std::vector<JsonField> fields;
  std::optional<std::string> filled_to;  // the last key that it has; absent once it is complete
};

struct IndexProgress {
  StatusOr<bool> is_complete;  // an error here asks for no rollback
};

class JsonIndexes {
 public:
  explicit JsonIndexes(SqliteDatabase& database) : database_(database) {}

  void OnRollback();

  // Returns those of a kind, or of all kinds for "".
  StatusOr<std::vector<IndexTable>> TablesOf(const std::string& kind);
  // Does one slice of KindTables::BuildIndexes(). The table grain_json must exist.
  StatusOr<IndexProgress> Build(const IndexPlan& plan);
  Status DropAll();

  // Runs `write`, which changes the JSON of one grain.
  //   ALREADY_EXISTS  It would repeat a unique value. Its changes are undone, and the transaction may continue.
  Status Guard(const GrainId& id, const std::function<Status()>& write);

 private:
  Status Create(const std::string& kind, const JsonIndex& index);
  // Returns false if two grains share a unique value.
  StatusOr<bool> Fill(const std::string& kind, const JsonIndex& index, const std::string& after);
  Status ReadInto(FillRound& round, const std::string& kind, const JsonIndex& index);
  Status Drop(const std::string& table);

  SqliteDatabase& database_;
  std::optional<bool> has_unique_;
  std::map<std::string, FillRound> rounds_;  // by table
  int64_t round_rows_max_ = 250'000;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_PROVIDERS_SQLITE_SRC_JSON_INDEXES_H_
