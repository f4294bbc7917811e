// Reports processes that have been without a connection for some time.
//
//   Absences absences(executor, 10s, [this](const remoting::ProcessId& process) { Forget(process); });
//   absences.OnSessionDown(process);
//   absences.OnSessionUp(process);  // it is back, so nothing is reported
//
// Executor only, which must be stopped before this object is destroyed.

#ifndef QUERN_CLUSTER_SRC_NODE_ABSENCES_H_
#define QUERN_CLUSTER_SRC_NODE_ABSENCES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "quern/remoting/network.h"
#include "quern/runtime/executor.h"

namespace quern::cluster {

class Absences {
 public:
  // `on_gone` is called once per absence, when it has lasted for `limit`.
  Absences(Executor& executor, Duration limit,
           std::function<void(const remoting::ProcessId&)> on_gone)
      : executor_(executor), limit_(limit), on_gone_(std::move(on_gone)) {}

  void OnSessionUp(const remoting::ProcessId& process) { absent_.erase(process); }

  void OnSessionDown(const remoting::ProcessId& process) {
    const uint64_t number = ++last_number_;
    absent_[process] = number;
    executor_.PostAfter(limit_, [this, process, number] {
      const auto found = absent_.find(process);
      if (found == absent_.end() || found->second != number) return;
      absent_.erase(found);
      on_gone_(process);
    });
  }

 private:
  Executor& executor_;
  const Duration limit_;
  const std::function<void(const remoting::ProcessId&)> on_gone_;
  std::map<remoting::ProcessId, uint64_t> absent_;  // with the number of the absence
  uint64_t last_number_ = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ABSENCES_H_
