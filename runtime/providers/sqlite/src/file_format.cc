#include "file_format.h"

#include <algorithm>
#include <iterator>
#include <string>

namespace quern::internal {
namespace {

constexpr int64_t kApplicationId = 0x5175726E;  // "Qurn"; identifies our files, also to file(1)

// A row without a schema version has no state: it was claimed but never saved, or it was cleared.
constexpr char kCreateStates[] = R"(
CREATE TABLE grain_state (
  kind TEXT NOT NULL,
  key TEXT NOT NULL,
  revision INTEGER NOT NULL,
  opening INTEGER NOT NULL,
  home_term INTEGER NOT NULL,
  incarnation INTEGER NOT NULL,
  view_version INTEGER NOT NULL,
  counter INTEGER NOT NULL,
  schema_version INTEGER,
  data BLOB,
  marks BLOB,
  PRIMARY KEY (kind, key));
CREATE INDEX grain_state_empty ON grain_state (opening) WHERE schema_version IS NULL;
CREATE TABLE runs (last INTEGER NOT NULL);
INSERT INTO runs VALUES (0);
)";

// grain_row has a rowid, because its data may be large (https://www.sqlite.org/withoutrowid.html).
constexpr char kAddRows[] = R"(
ALTER TABLE grain_state ADD COLUMN has_rows INTEGER NOT NULL DEFAULT 0;
ALTER TABLE grain_state ADD COLUMN wake_ns INTEGER;
CREATE INDEX grain_state_wake ON grain_state (wake_ns, kind, key) WHERE wake_ns IS NOT NULL;
CREATE TABLE grain_row (
  kind TEXT NOT NULL,
  key TEXT NOT NULL,
  part TEXT NOT NULL,
  row_key BLOB NOT NULL,
  due_ns INTEGER,
  data BLOB NOT NULL,
  PRIMARY KEY (kind, key, part, row_key));
CREATE INDEX grain_row_due ON grain_row (kind, key, part, due_ns) WHERE due_ns IS NOT NULL;
CREATE TRIGGER grain_row_orphaned AFTER DELETE ON grain_state WHEN old.has_rows BEGIN
  DELETE FROM grain_row WHERE kind = old.kind AND key = old.key; END;
)";

struct Migration {
  const char* statements;
  const char* probe;  // compiles only after them
};

// Entry N turns a file of format N into one of format N + 1. A change of the tables is a new entry.
constexpr Migration kMigrations[] = {{kCreateStates, "SELECT home_term FROM grain_state"},
                                     {kAddRows, "SELECT wake_ns FROM grain_state"}};
constexpr int64_t kLatestFormat = std::ssize(kMigrations);

// Returns the statements that mark a file as ours.
std::string FormatPragmas(int64_t format) {
  return "PRAGMA application_id = " + std::to_string(kApplicationId) +
         "; PRAGMA user_version = " + std::to_string(format);
}

int64_t FormatOfTables(SqliteDatabase& database) {
  int64_t format = 0;
  while (format < kLatestFormat && database.Prepare(kMigrations[format].probe).ok()) ++format;
  return format;
}

// After a failure the caller closes the database, which rolls the transaction back.
StatusOr<int64_t> Migrate(SqliteDatabase& database, int64_t format) {
  std::string statements;
  for (; format < kLatestFormat; ++format) statements += kMigrations[format].statements;
  Status status = database.Execute("BEGIN IMMEDIATE");
  if (status.ok()) status = database.Execute(statements + FormatPragmas(kLatestFormat));
  if (status.ok()) status = database.Execute("COMMIT");
  if (!status.ok()) return status;
  return kLatestFormat;
}

}  // namespace

StatusOr<int64_t> OpenFileFormat(SqliteDatabase& database, bool writes) {
  const std::string file = "state store: " + database.path();
  const StatusOr<int64_t> tables = database.ReadNumber("SELECT count(*) FROM sqlite_schema");
  if (!tables.ok()) return tables.status();
  const StatusOr<int64_t> application = database.ReadNumber("PRAGMA application_id");
  if (!application.ok()) return application.status();
  if (*tables == 0 && *application == 0) {
    return writes ? Migrate(database, 0) : absl::NotFoundError(file + " is empty");
  }
  const StatusOr<int64_t> marked = database.ReadNumber("PRAGMA user_version");
  if (!marked.ok()) return marked.status();
  const int64_t format = std::max<int64_t>(*marked, 1);  // the first tables exist
  const int64_t found = FormatOfTables(database);
  if (*application != kApplicationId && (*application != 0 || found == 0)) {
    return absl::FailedPreconditionError(file + " belongs to another program: name another file");
  }
  if (*application == 0 || format < found) {
    return absl::FailedPreconditionError(file +
                                         " has lost its marks, as a copy by .dump does: run \"" +
                                         FormatPragmas(found) + "\" on it");
  }
  if (writes && format < kLatestFormat) return Migrate(database, format);
  if (format <= kLatestFormat) return format;
  return absl::FailedPreconditionError(file + " was written by a newer version of Quern (format " +
                                       std::to_string(format) + ", this program reads up to " +
                                       std::to_string(kLatestFormat) +
                                       "): start the newer program, or name another file");
}

}  // namespace quern::internal
