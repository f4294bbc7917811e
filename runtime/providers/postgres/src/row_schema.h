// The tables of rows and wake-ups, and the functions of a cluster that keeps them (docs/internals/postgres.md).

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ROW_SCHEMA_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ROW_SCHEMA_H_

#include <string>

namespace quern::postgres {

// Returns the third migration (migrations.h).
std::string RowTablesScript();

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ROW_SCHEMA_H_
