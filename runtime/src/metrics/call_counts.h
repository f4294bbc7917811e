// Counts the calls of one kind of grains per message, and decides which of them are timed. A message is
// named by its index among the handlers of the kind.
//
// Each worker counts calls in cache lines of its own. Errors and timed calls are rare enough to share
// theirs: the more calls a message gets, the smaller is the share that is timed. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_METRICS_CALL_COUNTS_H_
#define QUERN_RUNTIME_SRC_METRICS_CALL_COUNTS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/call_metrics.h"
#include "quern/runtime/clock.h"

namespace quern::internal {

class CallCounts {
 public:
  static constexpr uint32_t kWeightMax = 128;

  struct Sizes {
    size_t messages = 0;
    size_t workers = 0;
  };
  explicit CallCounts(Sizes sizes);

  // Counts a call, and returns true if it is due to be timed. Only on the thread of that worker, so a
  // load and a store do.
  [[gnu::always_inline]] bool Begin(size_t worker, size_t message) {
    std::atomic<uint64_t>& count = begun_[Place(worker, message)];
    const uint64_t calls = count.load(std::memory_order_relaxed) + 1;
    count.store(calls, std::memory_order_relaxed);
    return (calls & masks_[message].load(std::memory_order_relaxed)) == 0;
  }
  // Returns how many calls one timed call stands for now: a power of two.
  uint32_t weight(size_t message) const {
    return masks_[message].load(std::memory_order_relaxed) + 1;
  }

  // Counts a call that has begun as failed.
  void Fail(size_t message) { shared_[message].failed.fetch_add(1, std::memory_order_relaxed); }
  // Counts a call that fails without having begun.
  void Refuse(size_t message) { shared_[message].refused.fetch_add(1, std::memory_order_relaxed); }
  // Records a timed call that has ended at `now`.
  void Record(size_t message, Duration took, uint32_t weight, Time now);

  // Returns the figures without the names.
  CallStats Read(size_t message, Time now);

 private:
  static constexpr size_t kCountsPerLine = 8;

  struct alignas(64) Shared {
    std::atomic<uint64_t> failed{0};
    std::atomic<uint64_t> refused{0};
    absl::Mutex mutex;
    decltype(CallStats::buckets) buckets ABSL_GUARDED_BY(mutex) = {};
    double seconds ABSL_GUARDED_BY(mutex) = 0;
    Time window_began ABSL_GUARDED_BY(mutex) = {};
    uint32_t window_samples ABSL_GUARDED_BY(mutex) = 0;
  };

  // A line's worth of unused counts precedes and follows those of each worker.
  size_t Place(size_t worker, size_t message) const {
    return worker * stride_ + message + kCountsPerLine;
  }
  // Adapts the weight to the rate of the samples.
  void Adapt(size_t message, Shared& shared, Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(shared.mutex);

  const size_t workers_;
  const size_t stride_;
  std::vector<std::atomic<uint64_t>> begun_;
  std::vector<std::atomic<uint32_t>> masks_;  // the weights minus 1; they seldom change
  std::vector<Shared> shared_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_METRICS_CALL_COUNTS_H_
