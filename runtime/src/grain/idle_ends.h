// Keeps idle activations from ending faster than their store saves. Grains that were activated together
// become idle together, and each may save in OnDeactivate. An activation that has to wait continues to
// serve. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_IDLE_ENDS_H_
#define QUERN_RUNTIME_SRC_GRAIN_IDLE_ENDS_H_

#include <cstddef>
#include <cstdint>
#include <map>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "metrics/store_counts.h"
#include "scheduler/runnable.h"

namespace quern::internal {

// How many activations end at a time while they wait for their store: for idleness, in a leave, in a stop.
inline constexpr size_t kEndsAtOnce = 128;

class IdleEnds {
 public:
  // Returns true if `cell` may end now. Otherwise it gets `signal` when it should ask again.
  bool Begin(Runnable& cell, uint32_t signal, const StoreCounts& store);

  // Called at the end of each cell that has called Begin(). `begun` is the last result of that call.
  void End(const Runnable& cell, bool begun);

 private:
  struct Waiting {
    Runnable* cell;  // lives until its End()
    uint32_t signal;
  };

  absl::Mutex mutex_;
  size_t ending_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, Waiting> waiting_ ABSL_GUARDED_BY(mutex_);  // by id, so the oldest is first
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_IDLE_ENDS_H_
