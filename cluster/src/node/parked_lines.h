// A host whose state store is overloaded refuses to activate more grains (docs/internals/store-pacing.md).
// ParkedLines keeps the calls to those grains in their WaitingLines, and has the grains located again about
// as fast as searches succeed. Tells wait for as long as the store answers. An ask fails when it has too
// little time for another attempt.
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_PARKED_LINES_H_
#define QUERN_CLUSTER_SRC_NODE_PARKED_LINES_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "node/caller_shards.h"

namespace quern::cluster {

class ParkedLines {
 public:
  struct Parts {
    CallerShards& shards;
    Clock& clock;
    Duration tell_patience;
    // Runs a function on the executor after a pause, unless this object is gone.
    std::function<void(Duration, std::function<void()>)> later;
    std::function<void(const GrainId&)> locate;
    std::function<void(const GrainId&, const Status&)> on_not_located;
  };

  explicit ParkedLines(Parts parts) : parts_(std::move(parts)) {}

  // Returns false, and does nothing, unless `why` is such a refusal and a call of the line can wait.
  bool Park(const GrainId& id, const Status& why);
  // Notes that the search for any grain has succeeded.
  void OnLocated();

  // Returns true if the line was parked; the caller must then locate its grain. For any thread that
  // holds the lock of the line.
  bool Unpark(WaitingLine& line) const;

 private:
  // Returns false if the line is no longer parked under this number.
  bool Unpark(const GrainId& id, uint64_t number);
  void Release(int lines);
  void ProbeLater();

  const Parts parts_;
  std::deque<std::pair<GrainId, uint64_t>> queue_;
  uint64_t numbers_ = 0;
  bool probes_ = false;  // a timer is set
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_PARKED_LINES_H_
