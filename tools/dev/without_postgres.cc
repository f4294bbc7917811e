#include "tools/dev/database.h"

namespace quern::tools::dev {

StatusOr<std::unique_ptr<Database>> Database::Start(const std::string& /*folder*/) {
  return absl::FailedPreconditionError(
      "--postgres: this Quern was built without PostgreSQL; install libpq-dev, and build it again");
}

}  // namespace quern::tools::dev
