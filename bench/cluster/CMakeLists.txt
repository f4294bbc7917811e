if(NOT TARGET quern_cluster)
  return()
endif()
quern_cc_binary(
  NAME quern_cluster_bench
  SRCS grain_bench.cc main.cc
  DEPS quern::cluster quern::control_plane_embedded quern::bench_harness benchmark::benchmark)
if(TARGET quern_node)
  quern_cc_binary(NAME quern_target_node SRCS target_node.cc DEPS quern::node)
endif()
if(TARGET quern_control_plane_nats)
  quern_cc_binary(NAME quern_lock_bench SRCS lock_bench.cc DEPS quern::cluster quern::control_plane_nats)
endif()
