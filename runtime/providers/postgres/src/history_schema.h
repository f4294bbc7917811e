// The tables of events, offsets and JSON, and their functions (docs/internals/history.md). They stand beside
// those of tables.h, whose format they do not change.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORY_SCHEMA_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORY_SCHEMA_H_

#include <string>

#include "connection.h"

namespace quern::postgres {

struct HistoryFacts {
  bool exist = false;
  Status usable =
      {};  // FAILED_PRECONDITION with the way out, if they are missing or closed to this user
};

// Checks these tables, and tries to create them if `creates` is set. Blocks the thread.
//   UNAVAILABLE  The connection has failed.
StatusOr<HistoryFacts> PrepareHistory(Connection& connection, const std::string& schema,
                                      bool creates, Time deadline);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORY_SCHEMA_H_
