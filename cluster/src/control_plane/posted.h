// Brings the answers of a control plane from its threads to the executor of the object that asked.

#ifndef QUERN_CLUSTER_SRC_CONTROL_PLANE_POSTED_H_
#define QUERN_CLUSTER_SRC_CONTROL_PLANE_POSTED_H_

#include <utility>

#include "quern/runtime/check.h"
#include "quern/runtime/executor.h"
#include "quern/support/lifetime.h"

namespace quern::cluster::internal {

// Returns a callback for any thread, which runs `handler` on the executor unless `lifetime` has ended by
// then. It takes no lock, so the executor must outlive its calls. Executor only.
template <typename Handler>
auto Posted(Executor& executor, const support::Lifetime& lifetime, Handler handler) {
  QUERN_DCHECK(executor.IsCallerSerialized());
  return [&executor, guarded = lifetime.Guard(std::move(handler))](auto result) {
    executor.Post([guarded, result = std::move(result)]() mutable { guarded(std::move(result)); });
  };
}

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_CONTROL_PLANE_POSTED_H_
