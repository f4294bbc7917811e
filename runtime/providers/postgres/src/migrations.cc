#include "migrations.h"

#include <algorithm>
#include <array>
#include <span>
#include <string_view>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "amendments.h"
#include "array.h"
#include "history_schema.h"
#include "row_schema.h"
#include "tables.h"

namespace quern::postgres {
namespace {

struct Migration {
  std::string_view sign;  // a table, index or function that exists once the script has run
  const char* tables;     // the new ones, on which a node needs rights
  std::string (*script)();
};

// A release only appends to this list. A script changes no function, because older nodes call it, and must not
// lock an existing table for long.
constexpr std::array kMigrations = {
    Migration{"grain_state", "grain_state", StateTablesScript},
    Migration{"grain_event", "grain_event grain_json event_feed projection_offset",
              HistoryTablesScript},
    Migration{"grain_row", "grain_row grain_wake_up", RowTablesScript},
    Migration{"patch_writes", "", PatchFunctionsScript},
};
constexpr size_t kStateMigration = 0;
constexpr size_t kHistoryMigration = 1;
constexpr size_t kRowsMigration = 2;
constexpr size_t kPatchMigration = 3;

// With this format all clusters of the schema keep rows. Versions without rows accept only 1.
constexpr uint64_t kRowsFormat = 2;
constexpr char kRaiseFormat[] = "UPDATE {schema}.store SET format = 2 WHERE format = 1";

// The catalogs are read, and not the tables, because that needs no privilege.
constexpr char kInspectServer[] = R"(
SELECT current_setting('server_encoding'), current_setting('fsync') = 'on',
  (SELECT 'lz4' = ANY (enumvals) FROM pg_settings WHERE name = 'default_toast_compression'))";
constexpr char kInspectMigrations[] = R"(
SELECT quote_ident(current_user), n.oid IS NOT NULL,
  EXISTS (SELECT FROM pg_class WHERE relnamespace = n.oid AND relname = m.sign::name) OR
    EXISTS (SELECT FROM pg_proc WHERE pronamespace = n.oid AND proname = m.sign::name),
  (SELECT bool_and(has_table_privilege(c.oid, p)) IS NOT FALSE
   FROM pg_class c, unnest(string_to_array($4::text, ', ')) p
   WHERE relnamespace = n.oid AND relname = ANY (string_to_array(m.tables, ' ')::name[]))
FROM unnest($2::text[], $3::text[]) WITH ORDINALITY AS m (sign, tables, number)
LEFT JOIN pg_namespace n ON n.nspname = $1::text ORDER BY m.number)";

// Listings skip the mark. Versions without rows would omit those, and fail at its malformed marks.
constexpr char kMarkCluster[] = R"(
INSERT INTO {schema}.grain_state (cluster, kind, key, revision, nonce, epoch, schema_version, marks)
VALUES ($1, 'quern.store', 'rows', 1, 0, decode(repeat('00', 32), 'hex'), 0, 'rows')
ON CONFLICT (cluster, kind, key) DO UPDATE SET schema_version = 0, marks = excluded.marks
RETURNING CASE WHEN current_setting('synchronous_commit') = 'off'
               THEN set_config('synchronous_commit', 'on', true) END)";
// It skips through the index from one cluster to the next.
constexpr char kAllClustersAreMarked[] = R"(NOT EXISTS (
  WITH RECURSIVE clusters (name) AS (
    SELECT min(cluster) FROM {schema}.grain_state UNION ALL
    SELECT (SELECT min(cluster) FROM {schema}.grain_state WHERE cluster > name)
    FROM clusters WHERE name IS NOT NULL)
  SELECT FROM clusters WHERE name IS NOT NULL AND (
    SELECT true FROM {schema}.grain_state
    WHERE cluster = name AND kind = 'quern.store' AND key = 'rows') IS NULL))";

constexpr char kInsufficientPrivilege[] = "42501";
constexpr char kLockNotAvailable[] = "55P03";

bool IsCommitted(const Answer& answer) { return answer.outcome == Answer::Outcome::kCommitted; }

struct FormatFacts {
  uint64_t format = 0;
  bool keeps_rows = false;
  bool may_raise = false;
};

// Knows which migrations a schema has, and adds the others.
class Migrator {
 public:
  explicit Migrator(Session& session, bool only_reads = false)
      : session_(session), rights_(only_reads ? "SELECT" : "SELECT, INSERT, UPDATE, DELETE") {}

  Status Inspect() {
    const Answer seen = session_.Try(
        kInspectMigrations,
        {session_.schema(), ArrayOf(kText, kMigrations, [](const Migration& m) { return m.sign; }),
         ArrayOf(kText, kMigrations, [](const Migration& m) { return std::string_view(m.tables); }),
         rights_});
    if (!IsCommitted(seen)) return absl::UnavailableError(seen.error);
    user_ = seen.rows.Bytes(0, 0);
    has_schema_ = seen.rows.Number(0, 1) != 0;
    for (size_t i = 0; i < kMigrations.size(); ++i) {
      has_[i] = seen.rows.Number(static_cast<int>(i), 2) != 0;
      may_use_[i] = seen.rows.Number(static_cast<int>(i), 3) != 0;
    }
    return absl::OkStatus();
  }

  bool has(size_t migration) const { return has_[migration]; }

  // Runs those of the first `count` migrations that are missing, in one transaction. If two processes do
  // so at once, the second waits at its first name, fails, and then finds the work done.
  Status Migrate(size_t count, bool creates) {
    for (std::string script = Script(count); !script.empty();) {
      if (!creates)
        return absl::NotFoundError(
            "it lacks tables of this version: start a node on it, or open it with creates_tables");
      const Answer made = session_.TryScript("SET LOCAL lock_timeout = '1s';" + script);
      const std::string failure = "cannot create the tables: " + made.error;
      if (session_.is_lost()) return absl::UnavailableError(failure);
      if (Status seen = Inspect(); !seen.ok()) return seen;
      if (made.state == kLockNotAvailable) continue;  // until the session times out
      if (const std::string tried = std::exchange(script, Script(count)); tried != script) continue;
      if (made.state != kInsufficientPrivilege) return absl::FailedPreconditionError(failure);
      return Denied("create the tables", !has_schema_ ? "CREATE SCHEMA {schema} AUTHORIZATION "
                                         : has_[kStateMigration]
                                             ? "GRANT CREATE ON SCHEMA {schema} TO "
                                             : "GRANT USAGE, CREATE ON SCHEMA {schema} TO ");
    }
    return absl::OkStatus();
  }

  // Creates and checks all that a writer needs. It works without patches, and without the rights on histories.
  Status MigrateAll(bool creates) {
    Status made = Migrate(kMigrations.size(), creates);
    if (!has_[kRowsMigration] || absl::IsUnavailable(made)) return made;
    const auto later = std::span(may_use_).subspan(kHistoryMigration + 1);
    return std::ranges::count(later, false) == 0 ? absl::OkStatus() : UseDenied();
  }

  StatusOr<HistoryFacts> PrepareHistory(bool creates) {
    Status usable = Migrate(kHistoryMigration + 1, creates);
    if (absl::IsUnavailable(usable)) return usable;
    if (usable.ok() && !may_use_[kHistoryMigration]) usable = UseDenied();
    if (usable.ok()) return HistoryFacts{.exist = true};
    return HistoryFacts{has_[kHistoryMigration],
                        absl::FailedPreconditionError(absl::StrCat(
                            "the database cannot keep events and JSON: ", usable.message()))};
  }

  StatusOr<FormatFacts> ReadFormat(const std::string& cluster) {
    const Answer read =
        session_.Try(absl::StrCat("SELECT DISTINCT format, ", kKeepsRows,
                                  ", has_table_privilege(tableoid, 'UPDATE') FROM {schema}.store"),
                     {cluster});
    if (read.state == kInsufficientPrivilege || !may_use_[kStateMigration]) return UseDenied();
    if (session_.is_lost()) return absl::UnavailableError(read.error);
    if (!IsCommitted(read) || read.rows.size() != 1) {
      return absl::FailedPreconditionError(
          "the schema has a table grain_state, but no valid table `store`: restore all of it, or "
          "name another with ?schema=NAME");
    }
    const uint64_t format = read.rows.Number(0, 0);
    if (format > kRowsFormat) {
      return absl::FailedPreconditionError(absl::StrCat("the tables have format ", format,
                                                        ", which needs a newer version of Quern"));
    }
    return FormatFacts{format, read.rows.Number(0, 1) != 0, read.rows.Number(0, 2) != 0};
  }

  Status UseDenied() const {
    std::string grant =
        "GRANT USAGE ON SCHEMA {schema} TO " + user_ + "; GRANT " + rights_ + " ON {schema}.store";
    for (size_t i = 0; i < kMigrations.size(); ++i) {
      if (!has_[i]) continue;
      for (const auto table : absl::StrSplit(kMigrations[i].tables, ' ', absl::SkipEmpty())) {
        absl::StrAppend(&grant, ", {schema}.", table);
      }
    }
    return Denied("use the tables", grant + " TO ");
  }

 private:
  std::string Script(size_t count) const {
    std::string script = has_schema_ ? "" : "CREATE SCHEMA {schema};";
    for (size_t i = 0; i < count; ++i) {
      if (!has_[i]) script += kMigrations[i].script();
    }
    return has_[kStateMigration] ? script : script + kRaiseFormat;
  }

  Status Denied(const char* what, const std::string& statement) const {
    return absl::PermissionDeniedError(absl::StrCat(
        "the user may not ", what,
        "; let an administrator run: ", InSchema(statement, session_.schema()), user_));
  }

  Session& session_;
  const std::string rights_;
  std::string user_;
  bool has_schema_ = false;
  std::array<bool, kMigrations.size()> has_ = {};
  std::array<bool, kMigrations.size()> may_use_ = {};
};

// Tells running nodes that the cluster keeps rows from now on. The mark is committed before the format is decided,
// so of two clusters that do this at once, one sees both.
Status MarkCluster(Session& session, const std::string& cluster) {
  Answer answer = session.Try(kMarkCluster, {cluster});
  if (IsCommitted(answer)) {
    answer = session.TryScript(absl::StrCat(kRaiseFormat, " AND ", kAllClustersAreMarked));
  }
  return IsCommitted(answer) ? absl::OkStatus() : absl::UnavailableError(answer.error);
}

}  // namespace

StatusOr<DatabaseFacts> PrepareTables(Session& session, const std::string& cluster, bool creates,
                                      bool only_reads) {
  const Answer server = session.Try(kInspectServer, {});
  if (!IsCommitted(server)) return absl::UnavailableError(server.error);
  const std::string encoding(server.rows.Bytes(0, 0));
  if (encoding != "UTF8" && encoding != "SQL_ASCII") {
    return absl::FailedPreconditionError(
        "the database has the encoding " + encoding +
        ", which cannot hold every key: create one with ENCODING 'UTF8'");
  }
  Migrator migrator(session, only_reads);
  if (Status seen = migrator.Inspect(); !seen.ok()) return seen;
  if (!migrator.has(kStateMigration)) {
    if (!creates) return absl::NotFoundError("it has no tables of Quern");
    if (Status made = migrator.Migrate(kMigrations.size(), creates); !made.ok()) return made;
  }
  const StatusOr<FormatFacts> format = migrator.ReadFormat(cluster);
  if (!format.ok()) return format.status();
  const bool keeps_rows = format->keeps_rows || !only_reads;
  if (keeps_rows) {
    if (Status made = migrator.MigrateAll(creates); !made.ok()) return made;
  }
  if (!only_reads && format->format < kRowsFormat) {
    const Status marked = format->may_raise ? MarkCluster(session, cluster) : migrator.UseDenied();
    if (!marked.ok()) return marked;
  }
  StatusOr<HistoryFacts> history = migrator.PrepareHistory(creates);
  if (!history.ok()) return history.status();
  if (creates) {
    history->amended = Amend(session);
  } else {
    session.TryScript(kRaiseEventIds);
  }
  if (session.is_lost()) return absl::UnavailableError("the connection is lost");
  return DatabaseFacts{.syncs = server.rows.Number(0, 1) != 0,
                       .has_lz4 = server.rows.Number(0, 2) != 0,
                       .keeps_rows = keeps_rows,
                       .has_patches = migrator.has(kPatchMigration),
                       .history = *history};
}

}  // namespace quern::postgres
