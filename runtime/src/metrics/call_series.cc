#include "metrics/call_series.h"

#include <functional>
#include <limits>
#include <map>
#include <numeric>
#include <utility>

#include <absl/strings/str_cat.h>

namespace quern {

uint64_t CallStats::timed() const {
  return std::accumulate(buckets.begin(), buckets.end(), uint64_t{0});
}

double CallStats::Quantile(double share) const {
  const uint64_t all = timed();
  if (all == 0) return 0;
  uint64_t seen = 0;
  for (size_t i = 0; i < kCallSecondsBounds.size(); ++i) {
    seen += buckets[i];
    if (seen != 0 && static_cast<double>(seen) >= share * static_cast<double>(all)) {
      return kCallSecondsBounds[i];
    }
  }
  return std::numeric_limits<double>::infinity();
}

std::vector<CallStats> CallStatsOf(const MetricsSnapshot& metrics) {
  struct Read {
    CallStats stats;
    size_t buckets = 0;
  };
  std::map<std::pair<std::string_view, std::string_view>, Read> by_name;
  const auto of = [&](std::string_view label) -> Read& {
    const size_t end = label.find(internal::kLabelSeparator);
    const std::string_view rest = label.substr(end + 1);
    return by_name[{label.substr(0, end), rest.substr(0, rest.find(internal::kLabelSeparator))}];
  };
  for (const Metric& metric : metrics.metrics) {
    if (metric.name == metric_names::kCalls) {
      of(metric.label_value).stats.calls = static_cast<uint64_t>(metric.value);
    } else if (metric.name == metric_names::kCallErrors) {
      of(metric.label_value).stats.errors = static_cast<uint64_t>(metric.value);
    } else if (metric.name == metric_names::kCallSecondsSum) {
      of(metric.label_value).stats.seconds = metric.value;
    } else if (metric.name == metric_names::kCallSecondsBucket) {
      auto& [stats, buckets] = of(metric.label_value);
      if (buckets == stats.buckets.size()) continue;
      const uint64_t before = stats.timed();
      stats.buckets[buckets++] = static_cast<uint64_t>(metric.value) - before;
    }
  }
  std::vector<CallStats> all;
  for (auto& [name, read] : by_name) {
    read.stats.kind = name.first;
    read.stats.message = name.second;
    all.push_back(std::move(read.stats));
  }
  return all;
}

void internal::AddCallSeries(const std::vector<CallStats>& all, MetricsSnapshot& snapshot) {
  const auto name_of = [](const CallStats& stats) {
    return stats.kind + kLabelSeparator + stats.message;
  };
  const auto add = [&](std::string_view name, auto value_of, std::string_view help) {
    for (const CallStats& stats : all) {
      snapshot.metrics.push_back({.name = name,
                                  .label = "kind/message",
                                  .label_value = name_of(stats),
                                  .value = static_cast<double>(std::invoke(value_of, stats)),
                                  .help = help});
    }
  };
  add(metric_names::kCalls, &CallStats::calls, "Asks and tells that have reached a grain.");
  add(metric_names::kCallErrors, &CallStats::errors,
      "Calls of grains that failed, were refused, or had no answer in time.");
  for (const CallStats& stats : all) {
    uint64_t seen = 0;
    for (size_t i = 0; i < stats.buckets.size(); ++i) {
      seen += stats.buckets[i];
      const std::string end =
          i < kCallSecondsBounds.size() ? absl::StrCat(kCallSecondsBounds[i]) : "+Inf";
      snapshot.metrics.push_back(
          {.name = metric_names::kCallSecondsBucket,
           .label = "kind/message/le",
           .label_value = name_of(stats) + kLabelSeparator + end,
           .value = static_cast<double>(seen),
           .help =
               "Time from the arrival of an ask at a grain to its reply, or that of the handler "
               "of a tell, with all waits. Frequent calls are sampled and weighted."});
    }
  }
  add(metric_names::kCallSecondsSum, &CallStats::seconds, {});
  add(metric_names::kCallSecondsCount, &CallStats::timed, {});
}

}  // namespace quern
