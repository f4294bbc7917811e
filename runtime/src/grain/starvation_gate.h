// A StarvationGate refuses asks to inactive grains while the run queues are so long that the answer would
// come too late. Such asks wait in no mailbox that an OverloadGuard could watch. The expected wait is the
// number of ready cells, divided by the rate of turns (Little's law).
//
// In a cluster the caller's node decides by its own workers, if it hosts the kind, because a host
// does not know the deadlines of other nodes' asks.
//
// Thread-safe; never suspends.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STARVATION_GATE_H_
#define QUERN_RUNTIME_SRC_GRAIN_STARVATION_GATE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class GrainServices;
class Scheduler;

class StarvationGate {
 public:
  explicit StarvationGate(GrainServices& services) : services_(services) {}

  // Decides about the first message to a grain, which has to pass the run queues `passes` times.
  //   UNAVAILABLE  It is an ask that would be late.
  Status Check(const GrainId& id, Envelope& message, int passes);

 private:
  // The run queues of one scheduler, since they have begun to stand.
  struct Queues {
    void Sample(uint64_t all_turns, Time now);

    Time sampled = Time::min();
    uint64_t turns_then = 0;
    Duration time{};  // in which `turns` have ended
    double turns = 0;
    double refused = 0;  // the cells that would also wait if no ask had been refused
    Time last_refusal = Time::min();
  };

  bool Admits(const Scheduler& scheduler, size_t ready, Time deadline, int passes);

  GrainServices& services_;
  std::atomic<bool> any_stands_{false};  // a hint that spares the lock
  absl::Mutex mutex_;
  std::map<const Scheduler*, Queues> standing_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STARVATION_GATE_H_
