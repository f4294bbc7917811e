// Builds the indexes on the JSON of a kind, as partial indexes of grain_json (docs/internals/stores.md).

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_JSON_INDEXES_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_JSON_INDEXES_H_

#include "index_list.h"
#include "quern/runtime/internal/kind_tables.h"
#include "sender.h"

namespace quern::postgres {

// Acts as KindTables::BuildIndexes(), and returns false while another process builds one. Blocks the thread.
StatusOr<bool> BuildIndexes(Session& session, const Database& database,
                            const internal::IndexPlan& plan);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_JSON_INDEXES_H_
