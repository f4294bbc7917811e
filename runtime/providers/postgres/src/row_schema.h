// The tables of rows and wake-ups, and the functions of a cluster that keeps them (docs/internals/formats.md).
//
// Wake-ups have a table of their own. An indexed column of grain_state would need the table's
// owner, and each change would add an entry to its primary key.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ROW_SCHEMA_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ROW_SCHEMA_H_

#include <string>

namespace quern::postgres {

// Return the third and the fourth migration (migrations.h).
std::string RowTablesScript();
std::string PatchFunctionsScript();

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ROW_SCHEMA_H_
