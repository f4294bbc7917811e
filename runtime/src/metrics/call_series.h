// Turns CallStats into the metrics from which CallStatsOf() reads them again. Pure functions.

#ifndef QUERN_RUNTIME_SRC_METRICS_CALL_SERIES_H_
#define QUERN_RUNTIME_SRC_METRICS_CALL_SERIES_H_

#include <vector>

#include "quern/runtime/call_metrics.h"

namespace quern::internal {

// A label of these metrics stands for several: its name and its value are split at this character, which
// no kind and no name of a type has.
inline constexpr char kLabelSeparator = '/';

void AddCallSeries(const std::vector<CallStats>& all, MetricsSnapshot& snapshot);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_METRICS_CALL_SERIES_H_
