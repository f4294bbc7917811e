#include "relay/load_gauge.h"

#include <sys/resource.h>

#include <algorithm>
#include <utility>

#include "quern/runtime/metric_names.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"

namespace quern::datacenter {
namespace {

constexpr double kMailboxDepthMax = 64;  // the metric counts no further
// A few turns with full mailboxes are a burst, not a load.
constexpr uint64_t kTurnsMin = 16;

}  // namespace

LoadGauge::Reading LoadGauge::Read() const {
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

uint32_t LoadGauge::Measure() {
  const Reading before = std::exchange(last_, Read());
  if (last_.at <= before.at) return 0;
  const double cpu = std::chrono::duration<double>(last_.cpu - before.cpu) /
                     (last_.at - before.at) / std::max(system_.workers(), 1);
  const double depth = static_cast<double>(last_.messages - before.messages) /
                       static_cast<double>(std::max(last_.turns - before.turns, kTurnsMin));
  return static_cast<uint32_t>(kLoadMax * std::min(std::max(cpu, depth / kMailboxDepthMax), 1.0));
}

}  // namespace quern::datacenter
