// The metrics of the schedules and outboxes of one System. Thread-safe.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_COUNTERS_H_
#define QUERN_DURABLE_SRC_SCHEDULE_COUNTERS_H_

#include <atomic>
#include <cstdint>
#include <string_view>
#include <utility>

#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"
#include "quern/schedule/metric_names.h"
#include "schedule/stalled_grains.h"

namespace quern::schedule {

struct Counters final : SystemService {
  explicit Counters(System& system) : outboxes_stalled(system.clock()) {}

  void Stop() override {}
  void AddMetrics(MetricsSnapshot& snapshot) const override {
    const auto add = [&](MetricKind kind, std::string_view name, int64_t value,
                         std::string_view help) {
      snapshot.metrics.push_back(
          {.name = name, .kind = kind, .value = static_cast<double>(value), .help = help});
    };
    add(MetricKind::kGauge, metric_names::kSchedules, schedules,
        "Schedules of the shards on this node, with the wake-up entries of outboxes.");
    add(MetricKind::kGauge, metric_names::kSchedulesStalled, schedules_stalled,
        "Schedules that send no ticks, because this node cannot calculate them.");
    add(MetricKind::kGauge, metric_names::kSchedulesFailing, schedules_failing,
        "Schedules whose present tick has failed again and again.");
    add(MetricKind::kGauge, metric_names::kOutboxesStalled, outboxes_stalled.Count(),
        "Outboxes with a receiver that has confirmed nothing for long.");
    add(MetricKind::kGauge, metric_names::kOutboxUnconfirmed, outbox_unconfirmed,
        "Messages in the outboxes of active grains that are not confirmed yet.");
    add(MetricKind::kCounter, metric_names::kTicksConfirmed, ticks_confirmed,
        "Ticks of schedules that their receiver has confirmed.");
    add(MetricKind::kCounter, metric_names::kTicksFailed, ticks_failed,
        "Attempts to deliver a tick of a schedule that have failed.");
  }

  std::atomic<int64_t> schedules{0};
  std::atomic<int64_t> schedules_stalled{0};
  std::atomic<int64_t> schedules_failing{0};
  mutable StalledGrains outboxes_stalled;
  std::atomic<int64_t> outbox_unconfirmed{0};
  std::atomic<int64_t> ticks_confirmed{0};
  std::atomic<int64_t> ticks_failed{0};
  std::atomic<int64_t> active_shards{0};  // only for the keeper of the shards
};

// The part of a gauge that one owner contributes while it exists. Owner only.
class GaugeShare {
 public:
  explicit GaugeShare(std::atomic<int64_t>& gauge) : gauge_(gauge) {}
  ~GaugeShare() { Set(0); }
  GaugeShare(const GaugeShare&) = delete;
  GaugeShare& operator=(const GaugeShare&) = delete;

  void Set(size_t value) {
    const auto share = static_cast<int64_t>(value);
    gauge_ += share - std::exchange(share_, share);
  }

 private:
  std::atomic<int64_t>& gauge_;
  int64_t share_ = 0;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_COUNTERS_H_
