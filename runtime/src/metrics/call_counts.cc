#include "metrics/call_counts.h"

#include <algorithm>
#include <chrono>

namespace quern::internal {
namespace {

// The weight doubles if a window has more samples than this, and falls if it has far fewer.
constexpr Duration kCallWindow = std::chrono::milliseconds(100);
constexpr uint32_t kCallSamplesPerWindow = 256;

}  // namespace

CallCounts::CallCounts(Sizes sizes)
    : workers_(sizes.workers),
      stride_(sizes.messages + kCountsPerLine),
      begun_(Place(sizes.workers, 0)),
      masks_(sizes.messages),
      shared_(sizes.messages) {}

void CallCounts::Record(size_t message, Duration took, uint32_t weight, Time now) {
  const double seconds = std::chrono::duration<double>(took).count();
  const auto bucket = static_cast<size_t>(std::ranges::lower_bound(kCallSecondsBounds, seconds) -
                                          kCallSecondsBounds.begin());
  Shared& shared = shared_[message];
  const absl::MutexLock lock(&shared.mutex);
  shared.buckets[bucket] += weight;
  shared.seconds += seconds * weight;
  ++shared.window_samples;
  Adapt(message, shared, now);
}

void CallCounts::Adapt(size_t message, Shared& shared, Time now) {
  const uint32_t before = weight(message);
  uint32_t next = before;
  if (now >= shared.window_began + kCallWindow) {
    const auto windows = static_cast<uint64_t>((now - shared.window_began) / kCallWindow);
    const uint64_t calls_per_window = uint64_t{shared.window_samples} * before / windows;
    while (next > 1 && calls_per_window / next < kCallSamplesPerWindow / 4) next /= 2;
  } else if (shared.window_samples > kCallSamplesPerWindow) {
    next = std::min(before * 2, kWeightMax);
  } else {
    return;
  }
  if (next != before) masks_[message].store(next - 1, std::memory_order_relaxed);
  shared.window_began = now;
  shared.window_samples = 0;
}

CallStats CallCounts::Read(size_t message, Time now) {
  Shared& shared = shared_[message];
  const uint64_t refused = shared.refused.load(std::memory_order_relaxed);
  CallStats stats{.calls = refused,
                  .errors = refused + shared.failed.load(std::memory_order_relaxed)};
  for (size_t worker = 0; worker < workers_; ++worker) {
    stats.calls += begun_[Place(worker, message)].load(std::memory_order_relaxed);
  }
  const absl::MutexLock lock(&shared.mutex);
  stats.buckets = shared.buckets;
  stats.seconds = shared.seconds;
  Adapt(message, shared, now);  // after a burst, the next sample may be many rare calls away
  return stats;
}

}  // namespace quern::internal
