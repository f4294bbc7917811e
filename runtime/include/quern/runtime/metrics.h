// A MetricsSnapshot holds the metrics of a system: by worker, by reason, by class of actor, never
// by single actor.
//
//   quern::MetricsSnapshot now = system.Metrics();
//   double all = now.Value(quern::metric_names::kDeadLetters);           // for all reasons
//   double full = now.Value(quern::metric_names::kDeadLetters, "full");  // for this one
//   std::string page = now.ToPrometheus();                               // for a scrape
//
// Metrics cost almost nothing until they are read: each worker counts for itself, and distributions
// are sampled. At most kMetricClassesMax classes are distinguished; the others share "(others)".
// Taking a snapshot neither blocks nor waits for anything. A value type.

#ifndef QUERN_RUNTIME_METRICS_H_
#define QUERN_RUNTIME_METRICS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/histogram.h"

namespace quern {

enum class MetricKind : uint8_t { kCounter, kGauge, kSummary };

struct Metric {
  static constexpr bool kQuernBorrows = true;  // only static text

  std::string_view name;  // from metric_names.h
  MetricKind kind = MetricKind::kCounter;
  std::string_view label = {};  // the label's name; "": no label
  std::string label_value = {};
  double value = 0;                     // counters and gauges
  HistogramSnapshot distribution = {};  // summaries; seconds in nanoseconds
  double scale = 1;                     // factor for the values of `distribution`
  std::string_view help = {};           // one sentence; that of the first metric of a name counts
};

class MetricsSnapshot {
 public:
  std::vector<Metric> metrics;  // those of one name are adjacent

  // Returns the metric with this name and label, or null. Valid as long as the snapshot.
  const Metric* Find(std::string_view name, std::string_view label_value = {}) const;

  // Returns the value of a counter or gauge. Without a `label_value` it is the sum over all labels,
  // or for a high-water mark (kStackBytes, kRunnerStackBytes) the highest one. 0 if there is no
  // such metric, and for summaries: use Find().
  double Value(std::string_view name, std::string_view label_value = {}) const;

  // Returns the metrics in the text exposition format of Prometheus, version 0.0.4.
  std::string ToPrometheus() const;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_METRICS_H_
