if(NOT TARGET quern_node OR NOT TARGET quern_control_plane_nats)
  return()
endif()
quern_cc_binary(
  NAME quern_shapes
  SRCS local.cc main.cc plan.cc remote.cc stage.cc
  DEPS quern::node quern::control_plane_nats quern::bench_harness)
