# Shared by all programs that run whole workloads: Quern's, the floor's, and those of the C++ peers.
quern_cc_library(
  NAME bench_harness
  HDRS
    include/quern/bench/ask_load.h
    include/quern/bench/finish.h
    include/quern/bench/histogram.h
    include/quern/bench/latencies.h
    include/quern/bench/other_process.h
    include/quern/bench/print_run.h
    include/quern/bench/process.h
    include/quern/bench/stopwatch.h
    include/quern/bench/workload.h
  SRCS src/other_process.cc src/process.cc src/program.cc src/stopwatch.cc
  PRIVATE_DEPS quern::support_process)
