#include "directory/directory_core.h"

#include "quern/runtime/check.h"
#include "quern/support/backoff.h"

namespace quern::cluster::internal {

Executor::TimerId DirectoryCore::After(Duration delay, std::function<void()> closure) {
  QUERN_DCHECK(executor.IsCallerSerialized());
  return executor.PostAfter(delay, lifetime.Guard(std::move(closure)));
}

Duration DirectoryCore::NextBackoff(int64_t* retries) const {
  return support::Backoff(options.retry_first, options.retry_max).At((*retries)++);
}

}  // namespace quern::cluster::internal
