# Counters and distributions.
set(metrics_hdrs include/quern/runtime/call_metrics.h)
set(metrics_srcs
    src/grain/counted_call.cc
    src/messaging/ask_outcome.cc
    src/metrics/call_counts.cc
    src/metrics/call_series.cc
    src/metrics/histogram.cc
    src/metrics/hot_cells.cc)
