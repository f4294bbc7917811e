// The caller's side of the calls that locks and elections have in common. Each one continues on the next
// node of its System if the present one is evicted.
//
// Thread-safe. They suspend a handler, and block a plain thread.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_LOCK_CALLS_H_
#define QUERN_CLUSTER_SRC_COORDINATION_LOCK_CALLS_H_

#include <memory>
#include <string_view>

#include "coordination/lock_request.h"

namespace quern::cluster {

// Returns `status` with the call and the name before its message. OK stays OK.
Status About(std::string_view call, const LockName& name, const Status& status);

// Returns the limits of a call that needs the control plane. It gets the default time if it has none.
Patience PatienceOf(System& system, Duration timeout);

// Fails as ClusterLock::Acquire(). Terms::value is taken from `options`.
StatusOr<LockGuard> AcquireLock(System& system, LockRequest::Terms terms,
                                const LockOptions& options);

// Returns the state of a lock. Fails as ClusterLock::Query(). `needs_record` is as in LockReading.
StatusOr<LockState> ReadLock(const LockName& name, const Patience& patience,
                             bool needs_record = false);

// Waits for a state for which `wanted` is true. `reading` keeps following the lock for the next call.
StatusOr<LockState> FollowLock(const LockName& name, const Patience& patience, bool needs_record,
                               absl::FunctionRef<bool(const LockState&)> wanted,
                               std::shared_ptr<LockReading>* reading);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_LOCK_CALLS_H_
