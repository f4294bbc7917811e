#include "control_plane/embedded_cluster.h"

namespace quern::internal {

StatusOr<std::unique_ptr<StateCatalog>> OpenSqlite(const std::string&, Logger&) {
  return absl::FailedPreconditionError(
      "this Quern was built without SQLite: build it with QUERN_BUILD_SQLITE=ON");
}

Status ReadStateFile(const std::string& path, const std::string& /*kind*/,
                     const StateCatalog::Visitor& /*visit*/) {
  return OpenSqlite(path, NullLogger()).status();
}

}  // namespace quern::internal
