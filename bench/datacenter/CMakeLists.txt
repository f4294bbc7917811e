if(TARGET quern_node)
  quern_cc_binary(NAME quern_datacenter_bench_node SRCS bench_node.cc DEPS quern::node)
endif()
