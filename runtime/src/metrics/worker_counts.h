// Counters for a worker's hottest paths. The worker counts in plain integers, and copies them from
// time to time (when a turn is sampled, and before it sleeps) to atomics that other threads read.
//
//   counts.AskBegun();          // one addition
//   counts.Publish(parked);     // from time to time
//   counts.seen().asks_begun    // on any thread: the value last published
//
// Turns and beats are visible at once, because other threads watch whether the worker makes
// progress. They are relaxed atomics that only the worker writes, so a load and a store do, without
// a locked instruction.

#ifndef QUERN_RUNTIME_SRC_METRICS_WORKER_COUNTS_H_
#define QUERN_RUNTIME_SRC_METRICS_WORKER_COUNTS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "quern/runtime/limits.h"

namespace quern::internal {

class HotCells;

class WorkerCounts {
 public:
  struct Seen {
    uint64_t asks_begun = 0;
    uint64_t asks_ended = 0;  // may have begun on another worker
    size_t parked = 0;        // suspended handlers and other fibers
  };

  // Owner only.
  void AskBegun() { ++asks_begun_; }
  void AskEnded() { ++asks_ended_; }
  // Returns how many turns have ended, this one included.
  uint64_t EndTurn() {
    const uint64_t turns = this->turns() + 1;
    turns_.store(turns, std::memory_order_relaxed);
    Beat();
    return turns;
  }
  // Called at each switch of fibers.
  void Beat() { beat_.store(beat() + 1, std::memory_order_relaxed); }
  // Returns whether the next turn may have to be measured: for the metrics, or for hot_cells().
  bool SampleDue() const { return (phase() & sample_mask_) == 0; }
  // Returns whether the next turn is to be measured for the metrics.
  bool MetricSampleDue() const { return (phase() & (kMetricSampleEvery - 1)) == 0; }
  // Sets the table of the busiest cells, which sees every turn; null ends that. It is shared with
  // the thread that reads it.
  void SetHotCells(std::shared_ptr<HotCells> cells) {
    sample_mask_ = cells == nullptr ? kMetricSampleEvery - 1 : 0;
    hot_cells_ = std::move(cells);
  }
  const std::shared_ptr<HotCells>& hot_cells() const { return hot_cells_; }
  // Returns whether the waiting time of the next message to its actor is to be measured, too.
  bool TakeWaitSample() {
    if ((phase() & (kWaitSampleEvery - 1)) != 0) return false;
    // The samples thus repeat after 251 turns. With a period that is no prime, they would always
    // hit the same one of several actors that take turns.
    sample_shift_ += kWaitSampleEvery - 251;
    return true;
  }
  void Publish(size_t parked) {
    seen_begun_.store(asks_begun_, std::memory_order_relaxed);
    seen_ended_.store(asks_ended_, std::memory_order_relaxed);
    seen_parked_.store(parked, std::memory_order_relaxed);
  }

  // Thread-safe.
  uint64_t turns() const { return turns_.load(std::memory_order_relaxed); }
  // A counter that changes with every turn and every switch of fibers.
  uint32_t beat() const { return beat_.load(std::memory_order_relaxed); }
  Seen seen() const {
    return {seen_begun_.load(std::memory_order_relaxed),
            seen_ended_.load(std::memory_order_relaxed),
            seen_parked_.load(std::memory_order_relaxed)};
  }

 private:
  uint32_t phase() const { return static_cast<uint32_t>(turns()) + sample_shift_; }

  std::atomic<uint64_t> turns_{0};
  std::atomic<uint32_t> beat_{0};
  uint32_t sample_shift_ = 0;
  uint32_t sample_mask_ = kMetricSampleEvery - 1;
  uint64_t asks_begun_ = 0;
  uint64_t asks_ended_ = 0;
  std::atomic<uint64_t> seen_begun_{0};
  std::atomic<uint64_t> seen_ended_{0};
  std::atomic<size_t> seen_parked_{0};
  std::shared_ptr<HotCells> hot_cells_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_METRICS_WORKER_COUNTS_H_
