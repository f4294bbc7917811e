if(NOT TARGET quern_node)
  return()
endif()
quern_cc_binary(
  NAME quern_memory_bench
  SRCS main.cc
  DEPS quern::node quern::bench_harness absl::strings)
