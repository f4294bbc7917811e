// The lent LaneSets of a Network, with their contexts, loops and threads.
//
// Executor only.

#ifndef QUERN_REMOTING_SRC_NETWORK_LENT_SETS_H_
#define QUERN_REMOTING_SRC_NETWORK_LENT_SETS_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "lanes/lane_thread.h"
#include "network/lane_set.h"
#include "network/network_context.h"

namespace quern::remoting {

class LentSets {
 public:
  explicit LentSets(NetworkContext& home) : home_(home) {}

  // Creates `count` sets, a power of two, and lists their contexts in the one of the executor. Fails as
  // RunLanesOnWorkers().
  Status Start(size_t count, LaneHandler* handler, const LaneSet::FlushOnExecutor& flush);

  const std::vector<std::unique_ptr<LaneSet>>& all() const { return sets_; }

  // Writes all outboxes, and runs the errands.
  void Drain();
  void RunErrands();

  // Acts as RunBesideExecutor().
  bool Post(std::function<void()> work) {
    return !home_.lent.empty() && threads_[posts_++ % threads_.size()]->Post(std::move(work));
  }

  // Waits for the readers, and ends the threads.
  void Stop();

 private:
  bool AddSet(LaneThread& thread, LaneHandler* handler, const LaneSet::FlushOnExecutor& flush);

  NetworkContext& home_;
  std::atomic<size_t> posts_ = 0;
  std::vector<std::unique_ptr<NetworkContext>> contexts_;
  std::vector<std::unique_ptr<LaneSet>> sets_;
  std::vector<std::unique_ptr<LaneThread>> threads_;  // last, so that they stop first
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_LENT_SETS_H_
