if(TARGET quern_node)
  quern_cc_binary(NAME quern_layouts_bench SRCS main.cc DEPS quern::node quern::bench_harness absl::strings)
endif()
