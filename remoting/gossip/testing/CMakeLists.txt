# The simulated carrier. It implements a private interface of the module, so it is not installed.
quern_cc_library(
  NAME gossip_testing
  HDRS include/quern/testing/sim_carrier.h include/quern/testing/sim_fabric.h include/quern/testing/sim_members.h
  SRCS src/sim_carrier.cc src/sim_fabric.cc src/sim_members.cc
  DEPS quern::gossip quern::runtime_testing quern::support absl::flat_hash_map absl::flat_hash_set
  PRIVATE_DEPS absl::strings
  INTERNAL)
target_include_directories(quern_gossip_testing PUBLIC ${PROJECT_SOURCE_DIR}/remoting/gossip/src)
