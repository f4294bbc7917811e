// Implements MetricsSnapshot and collects its metrics.

#include "quern/runtime/metrics.h"

#include <algorithm>
#include <map>
#include <utility>

#include "cell/dead_letters.h"
#include "grain/grain_host.h"
#include "grain/local_reads.h"
#include "metrics/ask_counts.h"
#include "metrics/call_series.h"
#include "quern/runtime/metric_names.h"
#include "scheduler/admission.h"
#include "scheduler/offload_pool.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"
#include "system/system_core.h"

namespace quern {

const Metric* MetricsSnapshot::Find(std::string_view name, std::string_view label_value) const {
  for (const Metric& metric : metrics) {
    if (metric.name == name && metric.label_value == label_value) return &metric;
  }
  return nullptr;
}

double MetricsSnapshot::Value(std::string_view name, std::string_view label_value) const {
  const bool highest = name == metric_names::kStackBytes || name == metric_names::kRunnerStackBytes;
  double value = 0;
  for (const Metric& metric : metrics) {
    if (metric.name != name || (!label_value.empty() && metric.label_value != label_value))
      continue;
    value = highest ? std::max(value, metric.value) : value + metric.value;
  }
  return value;
}

namespace internal {
namespace {

namespace names = metric_names;
using enum MetricKind;

constexpr double kSecondsPerNano = 1e-9;

class Collector {
 public:
  explicit Collector(const SystemCore& core)
      : core_(core), workers_(core.schedulers().AllWorkers()) {}

  MetricsSnapshot Collect() && {
    // A stepped system runs on this thread, and its workers may not have published their counts.
    if (core_.scheduler().step_driver() != nullptr) {
      for (Worker* worker : workers_) worker->PublishCounts();
    }
    OfSystem();
    OfAsks();
    OfStores();
    OfLocalReads();
    core_.grain_host().memory().AddMetrics(snapshot_);
    AddCallSeries(core_.grain_kinds().Calls(core_.clock().Now()), snapshot_);
    OfAllWorkers();
    OfClasses();
    return std::move(snapshot_);
  }

 private:
  void OfSystem() {
    Add(names::kUptime, kGauge, std::chrono::duration<double>(core_.uptime()).count());
    Add(names::kWorkers, kGauge, workers_.size());
    Add(names::kOffloadThreads, kGauge, core_.schedulers().offload_pool().threads());
    for (size_t i = 0; i < kDeadLetterReasons; ++i) {
      const auto reason = static_cast<DeadLetterReason>(i);
      Add(names::kDeadLetters, kCounter, core_.dead_letters().count(reason), "reason",
          DeadLetterReasonName(reason));
    }
  }

  void OfAsks() {
    const AskCounts& asks = core_.asks();
    uint64_t begun = asks.begun();
    uint64_t ended = asks.ended();
    for (Worker* worker : workers_) {
      begun += worker->counts().seen().asks_begun;
      ended += worker->counts().seen().asks_ended;
    }
    Add(names::kAsks, kCounter, begun);
    // The numbers come from different workers, so an end may be seen before its beginning.
    Add(names::kAsksInFlight, kGauge, begun < ended ? 0 : begun - ended);
    Add(names::kLateReplies, kCounter, asks.late());
    for (size_t i = 0; i < kTimeoutCauses; ++i) {
      const auto cause = static_cast<TimeoutCause>(i);
      Add(names::kAskTimeouts, kCounter, asks.timeouts(cause), "cause", TimeoutCauseName(cause));
    }
  }

  void OfStores() {
    const StoreCounts& counts = core_.store_counts();
    for (size_t i = 0; i < StoreCounts::kOutcomes.size(); ++i) {
      Add(names::kStoreCalls, kCounter, counts.ended(i), "outcome", StoreCounts::kOutcomes[i]);
    }
    Add(names::kStoreSeconds, kCounter, counts.seconds());
    Add(names::kStoreCallsInFlight, kGauge, counts.in_flight());
    for (const auto& [kind, losses] : core_.grain_host().last_saves().LossesByKind()) {
      Add("quern_unsaved_losses_total", kCounter, losses, "kind", kind);
      snapshot_.metrics.back().help =
          "Activations that may have lost changes which their handlers had left unsaved.";
    }
  }

  void OfLocalReads() {
    const LocalReads::Counts counts = core_.local_reads().counts();
    if (counts.requests == 0) return;
    Add("quern_local_reads_total", kCounter, counts.kept, "result", "kept");
    snapshot_.metrics.back().help =
        "Asks with max_age, which got a kept reply or waited for a request.";
    Add("quern_local_reads_total", kCounter, counts.waited, "result", "waited");
    Add("quern_local_read_requests_total", kCounter, counts.requests);
    snapshot_.metrics.back().help = "Requests to grains for asks with max_age.";
    Add("quern_local_read_bytes", kGauge, counts.bytes);
    snapshot_.metrics.back().help = "Memory of the replies that are kept for asks with max_age.";
  }

  void OfAllWorkers() {
    OfWorkers(names::kTurns, kCounter, [](Worker& w) { return w.counts().turns(); });
    OfWorkers(names::kWorkerParks, kCounter, [](Worker& w) { return w.parker().sleeps(); });
    OfWorkers(names::kRunnerStalls, kCounter, [](Worker& w) { return w.admission().stalls(); });
    OfWorkers(names::kRunners, kGauge, [](Worker& w) { return w.runners().size(); });
    OfWorkers(names::kParkedHandlers, kGauge, [](Worker& w) { return w.counts().seen().parked; });
    OfWorkers(names::kRunnerStackBytes, kGauge,
              [](Worker& w) { return w.class_metrics().stack_bytes(); });
  }

  // Adds a counter or gauge.
  template <typename N>
  void Add(std::string_view name, MetricKind kind, N value, std::string_view label = {},
           std::string_view label_value = {}) {
    snapshot_.metrics.push_back({.name = name,
                                 .kind = kind,
                                 .label = label,
                                 .label_value = std::string(label_value),
                                 .value = static_cast<double>(value)});
  }

  template <typename F>
  void OfWorkers(std::string_view name, MetricKind kind, F value) {
    for (Worker* worker : workers_) {
      Add(name, kind, value(*worker), "worker", worker->scheduler().NameOf(*worker));
    }
  }

  void OfClasses() {
    struct Merged {
      HistogramSnapshot handler;
      HistogramSnapshot wait;
      HistogramSnapshot depth;
      uint64_t restarts = 0;
      uint64_t stack_bytes = 0;
    };
    std::map<std::string_view, Merged> classes;
    for (Worker* worker : workers_) {
      worker->class_metrics().ForEach([&](const ClassMetrics::Entry& entry) {
        if (entry.name.empty()) return;  // the root, which handles no messages
        Merged& merged = classes[entry.name];
        merged.handler.Merge(entry.handler_nanos.Snapshot());
        merged.wait.Merge(entry.wait_nanos.Snapshot());
        merged.depth.Merge(entry.depth.Snapshot());
        merged.restarts += entry.restarts.load(std::memory_order_relaxed);
        merged.stack_bytes =
            std::max(merged.stack_bytes, entry.stack_bytes.load(std::memory_order_relaxed));
      });
    }
    for (const auto& [name, merged] : classes) {
      Add(names::kRestarts, kCounter, merged.restarts, "class", name);
    }
    for (const auto& [name, merged] : classes) {
      if (merged.stack_bytes == 0) continue;  // not measured yet
      Add(names::kStackBytes, kGauge, merged.stack_bytes, "class", name);
    }
    const auto summarise = [&](std::string_view name, HistogramSnapshot Merged::* part,
                               double scale) {
      for (auto& [of_class, merged] : classes) {
        snapshot_.metrics.push_back({.name = name,
                                     .kind = kSummary,
                                     .label = "class",
                                     .label_value = std::string(of_class),
                                     .distribution = std::move(merged.*part),
                                     .scale = scale});
      }
    };
    summarise(names::kHandlerSeconds, &Merged::handler, kSecondsPerNano);
    summarise(names::kMailboxWaitSeconds, &Merged::wait, kSecondsPerNano);
    summarise(names::kMailboxDepth, &Merged::depth, 1);
  }

  const SystemCore& core_;
  const std::vector<Worker*> workers_;
  MetricsSnapshot snapshot_;
};

}  // namespace

MetricsSnapshot CollectMetrics(const SystemCore& core) { return Collector(core).Collect(); }

}  // namespace internal
}  // namespace quern
