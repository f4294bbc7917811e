// A SenderFlush counts the receivers that still lack the tells of an activation that has ended. The next
// activation of the sender begins when it is done.
//
// A receiver that is not located yet is awaited only for kSenderFlushTimeout, because its own activation may
// wait for the sender. Its tells stay in their line, and are not fenced. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_SENDER_FLUSH_H_
#define QUERN_CLUSTER_SRC_NODE_SENDER_FLUSH_H_

#include <functional>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "node/caller_shards.h"

namespace quern::cluster {

class SenderFlush : public std::enable_shared_from_this<SenderFlush> {
 public:
  SenderFlush(Executor& executor, const std::vector<GrainId>& receivers, std::function<void()> done)
      : executor_(executor), open_(receivers.begin(), receivers.end()), done_(std::move(done)) {}

  // Gives up all receivers after about `timeout`. Nothing happens once `shards` is gone.
  void Limit(Duration timeout, std::weak_ptr<CallerShards> shards) {
    const Duration rest = timeout - kSenderFlushTimeout;
    timer_ = executor_.PostAfter(kSenderFlushTimeout, [self = shared_from_this(), rest, shards] {
      const std::shared_ptr<CallerShards> lines = shards.lock();
      if (lines == nullptr) return;
      std::erase_if(self->open_, [&](const GrainId& id) {
        return rest <= Duration::zero() || lines->IsLocating(id);
      });
      self->open_.empty() ? self->done_() : self->Limit(rest, shards);
    });
  }

  void OnFlushed(const GrainId& receiver) {
    if (open_.erase(receiver) == 0 || !open_.empty()) return;
    executor_.Cancel(timer_);
    done_();
  }

 private:
  Executor& executor_;
  std::set<GrainId> open_;
  const std::function<void()> done_;
  Executor::TimerId timer_ = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_SENDER_FLUSH_H_
