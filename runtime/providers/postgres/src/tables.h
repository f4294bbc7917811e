// The tables of the store, and the function that changes them (docs/internals/formats.md).
//
// The function looks each row up by itself: a plain join would let the planner scan a small table,
// and lock rows in the order of its plan. A statement per row would spend most of its time on
// setup. Functions keep their plans even behind a pooler, where prepared statements may fail.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_TABLES_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_TABLES_H_

#include <string>

namespace quern::postgres {

// Replaces each {schema} in `sql` by the quoted name, which Address::Parse() has checked.
std::string InSchema(const std::string& sql, const std::string& schema);

// Returns the first migration (migrations.h).
std::string StateTablesScript();

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_TABLES_H_
