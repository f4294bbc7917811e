// Limits the calls that the locks of a node have under way in the control plane. Without it, a burst for
// many locks would time out in the provider's queue, and delay the changes of the view. Executor only.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_CALL_WINDOW_H_
#define QUERN_CLUSTER_SRC_COORDINATION_CALL_WINDOW_H_

#include <deque>
#include <functional>
#include <utility>

#include "quern/cluster/lock_limits.h"
#include "quern/runtime/check.h"

namespace quern::cluster {

class CallWindow {
 public:
  // Runs `call` now, or after those that wait. End() must follow when it is answered. Urgent calls come
  // first, so that work which has begun ends before more begins.
  void Begin(bool urgent, std::function<void()> call) {
    if (under_way_ == kLockCallsMax) return (urgent ? urgent_ : others_).push_back(std::move(call));
    ++under_way_;
    call();
  }

  void End() {
    QUERN_DCHECK(under_way_ > 0);
    --under_way_;
    auto& waiting = urgent_.empty() ? others_ : urgent_;
    if (waiting.empty()) return;
    std::function<void()> next = std::move(waiting.front());
    waiting.pop_front();
    Begin(/*urgent=*/true, std::move(next));
  }

 private:
  int under_way_ = 0;
  std::deque<std::function<void()>> urgent_;
  std::deque<std::function<void()>> others_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_CALL_WINDOW_H_
