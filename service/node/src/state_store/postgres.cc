#include <utility>

#include "quern/runtime/postgres_state_store.h"
#include "state_store/database.h"

namespace quern::internal {

StatusOr<StateDatabase> StateDatabase::Open(const Options& options) {
  auto store = PostgresStateStore::Open(
      {.url = options.url,
       .cluster = options.place,
       .creates_tables = options.creates,
       .timeout = options.timeout,
       .logger = options.logger,
       .only_reads = options.only_reads,
       .demands_fsync = options.demands_fsync,
       .demands_synchronous_standby = options.demands_synchronous_standby});
  if (!store.ok()) return store.status();
  StateDatabase database{.name = (*store)->name(),
                         .state_bytes_max = kPostgresStateBytesMax,
                         .syncs = (*store)->syncs()};
  database.catalog = *std::move(store);
  return database;
}

}  // namespace quern::internal
