if(NOT TARGET quern_node OR NOT TARGET quern_local_postgres OR NOT TARGET quern_control_plane_nats)
  return()
endif()
quern_cc_binary(
  NAME quern_overload_bench
  SRCS main.cc slow_link.cc
  DEPS quern::node quern::bench_harness quern::control_plane_nats quern::local_postgres quern::support absl::strings)
