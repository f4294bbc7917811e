#include "control_plane/embedded_cluster.h"
#include "quern/runtime/sqlite_state_store.h"

namespace quern::internal {

StatusOr<std::unique_ptr<StateCatalog>> OpenSqlite(const std::string& path, Logger& logger) {
  return SqliteStateStore::Open({.path = path, .logger = &logger});
}

}  // namespace quern::internal
