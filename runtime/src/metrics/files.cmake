# Counters and distributions.
set(metrics_hdrs)
set(metrics_srcs src/metrics/histogram.cc src/metrics/hot_cells.cc)
