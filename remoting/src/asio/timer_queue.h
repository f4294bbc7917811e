// Closures in the order of their due time, then of their id. It reuses the nodes of its tree, so
// adding a timer usually allocates nothing. Used by one owner.

#ifndef QUERN_REMOTING_SRC_ASIO_TIMER_QUEUE_H_
#define QUERN_REMOTING_SRC_ASIO_TIMER_QUEUE_H_

#include <map>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "quern/runtime/executor.h"

namespace quern::remoting {

class TimerQueue {
 public:
  void Add(Executor::TimerId id, Time due, Executor::Closure closure) {
    due_.emplace(id, due);
    if (spare_.empty()) {
      timers_.emplace(std::pair(due, id), std::move(closure));
      return;
    }
    spare_.back().key() = {due, id};
    spare_.back().mapped() = std::move(closure);
    timers_.insert(std::move(spare_.back()));
    spare_.pop_back();
  }

  // Removes a timer and returns its closure, or null if the id is unknown.
  Executor::Closure Take(Executor::TimerId id) {
    const auto found = due_.find(id);
    if (found == due_.end()) return nullptr;
    Timers::node_type node = timers_.extract({found->second, id});
    due_.erase(found);
    Executor::Closure closure = std::exchange(node.mapped(), nullptr);
    if (spare_.size() < kSpareNodesMax) spare_.push_back(std::move(node));
    return closure;
  }

  // Removes the first timer and returns its closure, or null if none is due.
  Executor::Closure TakeDue(Time now) {
    return first_due() <= now ? Take(timers_.begin()->first.second) : nullptr;
  }

  Time first_due() const { return timers_.empty() ? Time::max() : timers_.begin()->first.first; }

 private:
  using Timers = std::map<std::pair<Time, Executor::TimerId>, Executor::Closure>;
  static constexpr size_t kSpareNodesMax = 256;

  Timers timers_;
  absl::flat_hash_map<Executor::TimerId, Time> due_;
  std::vector<Timers::node_type> spare_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_TIMER_QUEUE_H_
