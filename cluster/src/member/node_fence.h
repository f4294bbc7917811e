// Knows whether a node may serve, so that its calls fail early while it may not, and say why.
//
//   fence.SetServingUntil(until, executor);                          // the executor
//   if (fence.IsUp()) return Fail(message, fence.Why("call cart/42"));   // any thread
//
// Safety does not depend on it: the grain host and the network compare the clock with the lease
// themselves.

#ifndef QUERN_CLUSTER_SRC_NODE_NODE_FENCE_H_
#define QUERN_CLUSTER_SRC_NODE_NODE_FENCE_H_

#include <atomic>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

class NodeFence {
 public:
  NodeFence(std::string node_id, Clock& clock) : node_id_(std::move(node_id)), clock_(clock) {}

  // Sets the end of the lease. The fence goes up shortly after it. Executor only, which must be
  // stopped before this object is destroyed.
  void SetServingUntil(Time until, Executor& executor) {
    if (timer_ != 0) executor.Cancel(std::exchange(timer_, 0));
    const Duration left = until == Time::min() ? Duration::zero() : until - clock_.Now();
    up_ = left <= Duration::zero();
    if (!up_) timer_ = executor.PostAfter(left, [this] { up_ = true; });
  }

  // Records that the node leaves or has left its cluster, or that it could not leave.
  void SetLeaving(bool leaves) { leaves_ = leaves; }

  // Records an eviction, which is final.
  void SetEvicted(const Status& why) {
    {
      absl::MutexLock lock(&mutex_);
      eviction_ = why;
    }
    evicted_ = up_ = true;
  }

  // Relaxed: the flag only makes calls fail early, and guards no other data. Thread-safe.
  bool IsUp() const { return up_.load(std::memory_order_relaxed); }
  bool leaves() const { return leaves_; }
  bool evicted() const { return evicted_; }

  // Returns the error for a call while the fence is up. The text begins with `what`. An eviction is
  // final, a lease that could not be renewed is not, and callers need to know which it is.
  // Thread-safe.
  Status Why(const std::string& what) const {
    absl::MutexLock lock(&mutex_);
    if (eviction_.ok() && leaves_) {
      return absl::UnavailableError(what + ": " + node_id_ + " has left its cluster");
    }
    if (eviction_.ok()) {
      return absl::UnavailableError(what + ": " + node_id_ +
                                    " has no lease now: its control plane does not renew it");
    }
    return absl::UnavailableError(what + ": " + node_id_ + " was evicted from its cluster (" +
                                  std::string(eviction_.message()) +
                                  "); a ClusterNode joins again by default, else start another "
                                  "node on this System or end the process");
  }

 private:
  const std::string node_id_;
  Clock& clock_;
  std::atomic<bool> up_{false};
  std::atomic<bool> evicted_{false};  // set after eviction_
  std::atomic<bool> leaves_{false};
  Executor::TimerId timer_ = 0;  // executor only

  mutable absl::Mutex mutex_;
  Status eviction_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_NODE_FENCE_H_
