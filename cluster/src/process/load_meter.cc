#include "quern/cluster/internal/load_meter.h"

#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "quern/cluster/limits.h"
#include "quern/runtime/internal/memory_pressure.h"
#include "quern/runtime/metric_names.h"
#include "quern/runtime/metrics.h"

namespace quern::cluster::internal {
namespace {

// Each threshold that is reached adds 1 to the pressure.
constexpr std::array kCpuShares = {0.25, 0.5, 0.75};
constexpr std::array kMailboxDepths = {4.0, 16.0, 48.0};
constexpr uint32_t kPerMemoryPressure = kCpuShares.size() + kMailboxDepths.size() + 1;
constexpr double kMailboxDepthMax = 64;  // the metric counts no further
// A few turns with full mailboxes are a burst, not the load of a datacenter.
constexpr uint64_t kTurnsMin = 16;

uint32_t Reached(const std::array<double, 3>& thresholds, double value) {
  return static_cast<uint32_t>(std::ranges::upper_bound(thresholds, value) - thresholds.begin());
}

}  // namespace

LoadMeter::Reading LoadMeter::Read() const {
  Reading reading{.at = system_.clock().Now()};
  rusage usage{};
  if (counts_cpu_) getrusage(RUSAGE_SELF, &usage);
  for (const timeval& time : {usage.ru_utime, usage.ru_stime}) {
    reading.cpu += std::chrono::seconds(time.tv_sec) + std::chrono::microseconds(time.tv_usec);
  }
  for (const Metric& metric : system_.Metrics().metrics) {
    if (metric.name == quern::internal::kMemoryPressureMetric)
      reading.memory = static_cast<uint32_t>(metric.value);
    if (metric.name != metric_names::kMailboxDepth) continue;
    reading.turns += metric.distribution.count();
    reading.messages += metric.distribution.sum();
  }
  return reading;
}

LoadMeter::Load LoadMeter::Measure(uint64_t turns_min) {
  const Reading before = std::exchange(last_, Read());
  if (last_.at <= before.at) return {};
  return {.cpu = std::chrono::duration<double>(last_.cpu - before.cpu) / (last_.at - before.at) /
                 std::max(system_.workers(), 1),
          .depth = static_cast<double>(last_.messages - before.messages) /
                   static_cast<double>(std::max(last_.turns - before.turns, turns_min))};
}

uint32_t LoadMeter::Percent() {
  const auto [cpu, depth] = Measure(kTurnsMin);
  return static_cast<uint32_t>(kPercentMax *
                               std::min(std::max(cpu, depth / kMailboxDepthMax), 1.0));
}

uint32_t LoadMeter::Pressure() {
  if (system_.clock().Now() - last_.at < kLoadLifetime / 2) return pressure_;
  const auto [cpu, depth] = Measure(/*turns_min=*/1);
  pressure_ =
      Reached(kCpuShares, cpu) + Reached(kMailboxDepths, depth) + kPerMemoryPressure * last_.memory;
  return pressure_;
}

}  // namespace quern::cluster::internal
