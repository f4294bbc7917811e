// Counts the calls for which the grains of one system wait at their state stores: claims, saves and
// clears. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_METRICS_STORE_COUNTS_H_
#define QUERN_RUNTIME_SRC_METRICS_STORE_COUNTS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class StoreCounts {
 public:
  static constexpr std::array<std::string_view, 3> kOutcomes = {"ok", "failed", "unknown"};

  void Begin() { in_flight_.fetch_add(1, std::memory_order_relaxed); }
  void End(const Status& result, Duration took) {
    const size_t outcome = result.ok() ? 0 : absl::IsDeadlineExceeded(result) ? 2 : 1;
    ended_[outcome].fetch_add(1, std::memory_order_relaxed);
    nanos_.fetch_add(static_cast<uint64_t>(took.count()), std::memory_order_relaxed);
    in_flight_.fetch_sub(1, std::memory_order_relaxed);
  }

  uint64_t in_flight() const { return in_flight_.load(std::memory_order_relaxed); }
  // `outcome` is an index of kOutcomes.
  uint64_t ended(size_t outcome) const { return ended_[outcome].load(std::memory_order_relaxed); }
  uint64_t succeeded() const { return ended(0); }
  uint64_t failed() const { return ended(1) + ended(2); }
  // The time that all ended calls have taken.
  double seconds() const {
    return static_cast<double>(nanos_.load(std::memory_order_relaxed)) / 1e9;
  }

 private:
  std::atomic<uint64_t> in_flight_{0};
  std::array<std::atomic<uint64_t>, kOutcomes.size()> ended_{};
  std::atomic<uint64_t> nanos_{0};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_METRICS_STORE_COUNTS_H_
