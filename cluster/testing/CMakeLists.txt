# The test kit for control planes, also those of users: the conformance suite and the linearizability checker.
quern_cc_library(
  NAME control_plane_testing
  HDRS
    include/quern/testing/cas_workload.h
    include/quern/testing/control_plane_calls.h
    include/quern/testing/control_plane_conformance.h
    include/quern/testing/control_plane_harness.h
    include/quern/testing/linearizability.h
  SRCS src/cas_workload.cc src/linearizability.cc
  DEPS quern::cluster_control_plane Threads::Threads)
# The suite reports to GoogleTest: the one that the program uses, fetched or installed.
target_link_libraries(quern_control_plane_testing INTERFACE $<TARGET_NAME_IF_EXISTS:GTest::gtest>)

# A simulated cluster in one thread and virtual time. It links the protocol variant with injected faults, so never link it
# together with quern::cluster.
quern_cc_library(
  NAME cluster_testing
  HDRS
    include/quern/testing/sim_chaos.h
    include/quern/testing/sim_cluster.h
    include/quern/testing/sim_host.h
    include/quern/testing/sim_lease_age.h
    include/quern/testing/sim_net.h
    include/quern/testing/sim_node.h
    include/quern/testing/sim_oracles.h
    include/quern/testing/sim_plane.h
  SRCS
    src/sim_caller.cc
    src/sim_chaos.cc
    src/sim_cluster.cc
    src/sim_host.cc
    src/sim_lease_age.cc
    src/sim_net.cc
    src/sim_node.cc
    src/sim_oracles.cc
    src/sim_plane.cc
    src/sim_vanishing.cc
  DEPS quern::runtime_testing quern::cluster_protocol_with_faults quern::control_plane_embedded
  PRIVATE_DEPS quern::cluster_proto
  INTERNAL)
