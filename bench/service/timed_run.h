// A closed loop: each caller begins its next operation when the last one has ended.

#ifndef QUERN_BENCH_SERVICE_TIMED_RUN_H_
#define QUERN_BENCH_SERVICE_TIMED_RUN_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>

#include "loads.h"
#include "quern/bench/latencies.h"

namespace quern::bench {

// Calls run(0) to run(callers - 1), each on a thread of its own, and waits for them.
void InThreads(int callers, const std::function<void(int)>& run);

// Suspends a handler, or blocks a plain thread.
void Pause(Duration duration);

class TimedRun {
 public:
  // Starts the clock and the counts of the database.
  explicit TimedRun(const Trial& trial);

  // Calls `operation` with unique numbers until the time is over. Thread-safe.
  void Repeat(const std::function<void(int64_t)>& operation);

  // Returns the number of operations, with those that have ended after the time.
  int64_t count() const { return next_; }

  // Prints the figures, when all callers have ended. It first waits for the writes that follow a reply.
  void Print(Duration settle);

 private:
  static constexpr int kWindows = 12;

  const Trial& trial_;
  Time began_;
  std::atomic<int64_t> next_ = 0;
  std::mutex mutex_;  // guards the members below
  Latencies latencies_{0};
  std::array<int64_t, kWindows> ended_ = {};
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_SERVICE_TIMED_RUN_H_
