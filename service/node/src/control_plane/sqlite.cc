#include "control_plane/embedded_cluster.h"
#include "quern/runtime/internal/sqlite_state_file.h"
#include "quern/runtime/sqlite_state_store.h"

namespace quern::internal {

StatusOr<std::unique_ptr<StateCatalog>> OpenSqlite(const std::string& path, Logger& logger) {
  return SqliteStateStore::Open({.path = path, .logger = &logger});
}

Status ReadStateFile(const std::string& path, const std::string& kind,
                     const StateCatalog::Visitor& visit) {
  return ReadSqliteKind(path, kind, visit);
}

}  // namespace quern::internal
