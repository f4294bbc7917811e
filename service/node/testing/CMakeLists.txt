# The test kit for users' grains on a cluster: TestCluster. They link quern::node_testing, and GoogleTest.
quern_cc_library(
  NAME node_testing
  HDRS include/quern/testing/test_cluster.h
  SRCS src/global_store.cc src/test_cluster.cc src/test_io.cc src/test_links.cc src/test_process.cc src/unsettled.cc
  DEPS quern::node quern::datacenter quern::runtime_testing quern::control_plane_embedded
  PRIVATE_DEPS quern::support quern::remoting_testing quern::fibers absl::strings)
# The cluster steps the schedulers of its nodes, which are private to the runtime, and assembles them as ClusterNode does.
if(TARGET quern_node_testing)
  target_include_directories(quern_node_testing PRIVATE ${PROJECT_SOURCE_DIR}/runtime/src ${PROJECT_SOURCE_DIR}/service/node/src)
endif()
