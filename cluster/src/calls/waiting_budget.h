// A WaitingBudget bounds the memory of the tells that wait for the location of grains on other nodes. The budgets of the
// network count a tell only once it is sent, and the limit of a line does not hold up a sender with many receivers.
//
// Thread-safe. Senders that race may exceed it by one tell each.

#ifndef QUERN_CLUSTER_SRC_CALLS_WAITING_BUDGET_H_
#define QUERN_CLUSTER_SRC_CALLS_WAITING_BUDGET_H_

#include <atomic>
#include <cstddef>
#include <memory>

#include "quern/cluster/call_limits.h"

namespace quern::cluster {

class WaitingBudget {
 public:
  // The part of one tell, until it is destroyed. It may outlive the budget.
  class Share {
   public:
    Share(const WaitingBudget& budget, size_t body_bytes)
        : used_(budget.used_), bytes_(kTellBytes + 2 * body_bytes) {  // the value and its encoding
      *used_ += bytes_;
    }
    ~Share() { *used_ -= bytes_; }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

   private:
    const std::shared_ptr<std::atomic<size_t>> used_;
    const size_t bytes_;
  };

  // A few small tells per grain always fit, so that grains without a host do not keep others from being located.
  bool HasRoom(size_t body_bytes, size_t calls_ahead) const {
    constexpr size_t kFew = 16;
    return *used_ < kTellsWaitingBytesMax || (calls_ahead < kFew && body_bytes <= kTellBytes);
  }

 private:
  static constexpr size_t kTellBytes = 1024;  // its envelope, its call and its place in the line

  const std::shared_ptr<std::atomic<size_t>> used_ = std::make_shared<std::atomic<size_t>>(0);
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CALLS_WAITING_BUDGET_H_
