// The tables of the store, and the function that changes them (docs/internals/postgres.md).

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_TABLES_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_TABLES_H_

#include <string>

#include "connection.h"

namespace quern::postgres {

// Replaces each {schema} in `sql` by the quoted name, which Address::Parse() has checked.
std::string InSchema(const std::string& sql, const std::string& schema);

struct ServerFacts {
  bool syncs = true;
};

// Checks the database and the tables, and creates those if that is needed and allowed. Any number of
// processes may do so at once. Blocks the thread. Fails as PostgresStateStore::Open().
StatusOr<ServerFacts> PrepareTables(Connection& connection, const std::string& schema, bool creates,
                                    Time deadline);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_TABLES_H_
