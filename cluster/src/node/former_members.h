// The processes that have left the views of a System. A node that joins again after its eviction has a new
// network, which would otherwise accept tells for their actors, and lose them in a failed dial. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_NODE_FORMER_MEMBERS_H_
#define QUERN_CLUSTER_SRC_NODE_FORMER_MEMBERS_H_

#include <cstddef>
#include <deque>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/remoting/network.h"
#include "quern/runtime/system_service.h"

namespace quern::cluster {

class FormerMembers final : public SystemService {
 public:
  explicit FormerMembers(System& /*system*/) {}
  void Stop() override {}

  void Add(const remoting::ProcessId& process) {
    const absl::MutexLock lock(&mutex_);
    if (processes_.size() == kProcessesMax) processes_.pop_front();
    processes_.push_back(process);
  }

  std::deque<remoting::ProcessId> All() const {
    const absl::MutexLock lock(&mutex_);
    return processes_;
  }

 private:
  static constexpr size_t kProcessesMax = 1024;

  mutable absl::Mutex mutex_;
  std::deque<remoting::ProcessId> processes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_FORMER_MEMBERS_H_
