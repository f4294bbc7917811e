// The tables of events, offsets and JSON, and their functions (docs/internals/formats.md). They stand beside
// those of tables.h, whose format they do not change.
//
// Positions are given before a read, to the committed events. Transaction ids would order them too,
// but a reader would stall behind any long writer on the server.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORY_SCHEMA_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORY_SCHEMA_H_

#include <string>

namespace quern::postgres {

// Returns the second migration (migrations.h).
std::string HistoryTablesScript();

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORY_SCHEMA_H_
