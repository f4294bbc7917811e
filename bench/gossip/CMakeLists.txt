if(NOT TARGET quern_gossip_testing)
  return()
endif()
# It measures virtual time, so it is not one of the programs that `./dev bench` times.
quern_cc_binary(
  NAME quern_gossip_sim
  SRCS costs.cc detection.cc experiment.cc main.cc spreading.cc
  DEPS quern::gossip_testing quern::bench_harness absl::strings absl::str_format)
if(QUERN_BUILD_TESTS)
  add_test(NAME gossip.targets COMMAND quern_gossip_sim --sizes 5,32 --scale 0.1 join cold_start host_lan crash leave idle)
  set_tests_properties(gossip.targets PROPERTIES LABELS unit TIMEOUT 300)
endif()
