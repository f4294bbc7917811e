#include "state/mirror_metrics.h"

#include <chrono>
#include <string_view>
#include <utility>

#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::datacenter {
namespace {

struct MirrorService final : SystemService {
  explicit MirrorService(System& /*system*/) {}

  void Stop() override {}
  void AddMetrics(MetricsSnapshot& snapshot) const override { metrics->AddTo(snapshot); }

  const std::shared_ptr<MirrorMetrics> metrics = std::make_shared<MirrorMetrics>();
};

}  // namespace

std::shared_ptr<MirrorMetrics> MirrorMetrics::Of(System& system) {
  return system.Service<MirrorService>().metrics;
}

void MirrorMetrics::Set(std::function<MirrorStats()> source) {
  absl::MutexLock lock(&mutex_);
  source_ = std::move(source);
}

void MirrorMetrics::AddTo(MetricsSnapshot& snapshot) const {
  absl::MutexLock lock(&mutex_);
  if (source_ == nullptr) return;
  const MirrorStats stats = source_();
  const auto add = [&](MetricKind kind, std::string_view name, auto value, std::string_view help) {
    snapshot.metrics.push_back(
        {.name = name, .kind = kind, .value = static_cast<double>(value), .help = help});
  };
  add(MetricKind::kGauge, "quern_mirror_pending", stats.pending,
      "Mirrored grains whose copy to the global control plane waits or is under way.");
  add(MetricKind::kGauge, "quern_mirror_pending_bytes", stats.pending_bytes,
      "The size of the states that wait for their copy.");
  add(MetricKind::kGauge, "quern_mirror_lag_seconds",
      std::chrono::duration<double>(stats.lag).count(),
      "The age of the oldest save that is not copied. A failover would lose the saves since then.");
  add(MetricKind::kCounter, "quern_mirror_copies_total", stats.copied,
      "States that were copied to the global control plane.");
  add(MetricKind::kCounter, "quern_mirror_superseded_total", stats.superseded,
      "Copies that were dropped because a later activation had claimed the global record.");
  add(MetricKind::kCounter, "quern_mirror_failures_total", stats.failed,
      "Attempts to copy a state that have failed. Each is repeated.");
}

}  // namespace quern::datacenter
