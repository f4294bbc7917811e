// A host whose state store is overloaded refuses to activate more grains (docs/internals/stores.md).
// ParkedLines keeps the calls to those grains in their WaitingLines, and has the grains located again about
// as fast as searches succeed. Tells wait for as long as the store answers. An ask fails when it has too
// little time for another attempt.
//
// Tells are also parked while very many searches run. Otherwise a burst of them would fill the executor,
// which also renews the lease.
//
// Executor only, unless noted.

#ifndef QUERN_CLUSTER_SRC_NODE_PARKED_LINES_H_
#define QUERN_CLUSTER_SRC_NODE_PARKED_LINES_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "calls/caller_shards.h"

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
  // Parks a line of tells before its search, if too many others run. Returns true if it has.
  bool Defer(const GrainId& id);
  // Gives the tells of a line new time, if an overload may have used theirs. Needs the lock of the line.
  void RenewAfterOverload(WaitingLine& line) const;
  // Notes that the search for any grain has succeeded.
  void OnLocated();

  // These are thread-safe.
  void BeginSearch() { searches_.fetch_add(1, std::memory_order_relaxed); }
  void EndSearch() { searches_.fetch_sub(1, std::memory_order_relaxed); }
  // Returns how many further searches may begin.
  int Room() const;

  // Returns true if the line was parked; the caller must then locate its grain. For any thread that
  // holds the lock of the line.
  bool Unpark(WaitingLine& line) const;

 private:
  void Renew(WaitingLine& line) const;
  void Probe(Time due);
  // Returns false if the line is no longer parked under this number.
  bool Unpark(const GrainId& id, uint64_t number);
  void Release(int lines);
  void ProbeLater();

  const Parts parts_;
  std::deque<std::pair<GrainId, uint64_t>> queue_;
  uint64_t numbers_ = 0;
  bool probes_ = false;  // a timer is set
  std::atomic<int> searches_{0};
  Time overloaded_at_ = Time::min();  // the last refusal, or the last probe that ran late
  bool lags_ = false;                 // the last probe ran late
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_PARKED_LINES_H_
