#include "node/load_meter.h"

#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "quern/cluster/limits.h"
#include "quern/runtime/metric_names.h"
#include "quern/runtime/metrics.h"

namespace quern::cluster {
namespace {

// Each threshold that is reached adds 1 to the pressure.
constexpr std::array kCpuShares = {0.25, 0.5, 0.75};
constexpr std::array kMailboxDepths = {4.0, 16.0, 48.0};  // the metric counts up to 64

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
    if (metric.name != metric_names::kMailboxDepth) continue;
    reading.turns += metric.distribution.count();
    reading.messages += metric.distribution.sum();
  }
  return reading;
}

uint32_t LoadMeter::Pressure() {
  if (system_.clock().Now() - last_.at < kLoadLifetime / 2) return pressure_;
  const Reading before = std::exchange(last_, Read());
  const double cpu = std::chrono::duration<double>(last_.cpu - before.cpu) /
                     (last_.at - before.at) / system_.workers();
  const double depth = static_cast<double>(last_.messages - before.messages) /
                       static_cast<double>(std::max<uint64_t>(last_.turns - before.turns, 1));
  pressure_ = Reached(kCpuShares, cpu) + Reached(kMailboxDepths, depth);
  return pressure_;
}

}  // namespace quern::cluster
