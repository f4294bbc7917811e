#include "state_store/database.h"

namespace quern::internal {

StatusOr<StateDatabase> StateDatabase::Open(const Options& /*options*/) {
  return absl::FailedPreconditionError(
      "this Quern was built without PostgreSQL: install libpq-dev, and build it with "
      "QUERN_BUILD_POSTGRES=ON");
}

}  // namespace quern::internal
