// Brings the tables and functions of a schema up to date, by an ordered list of scripts
// (docs/internals/formats.md). Any number of processes may do so at once. It blocks the thread.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_MIGRATIONS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_MIGRATIONS_H_

#include <string>

#include "session.h"

namespace quern::postgres {

// An expression that is true if the cluster $1 keeps rows. It needs only the first migration.
inline constexpr char kKeepsRows[] =
    "(EXISTS (SELECT FROM {schema}.store WHERE format > 1) OR EXISTS (SELECT FROM "
    "{schema}.grain_state WHERE cluster = $1 AND kind = 'quern.store' AND key = 'rows'))";

struct HistoryFacts {
  bool exist = false;
  // FAILED_PRECONDITION with the way out, if the tables are missing or closed to this user.
  Status usable = {};
  Status amended = {};  // the result of Amend()
};

struct DatabaseFacts {
  bool syncs = true;
  bool has_lz4 = false;
  bool keeps_rows = false;  // false only for a reader of a schema from before rows
  bool has_patches = false;
  HistoryFacts history = {};
};

// Checks the database. Unless `only_reads` is set, it runs the missing migrations, which needs `creates`, and lets the
// cluster keep rows. Fails as PostgresStateStore::Open().
StatusOr<DatabaseFacts> PrepareTables(Session& session, const std::string& cluster, bool creates,
                                      bool only_reads = false);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_MIGRATIONS_H_
