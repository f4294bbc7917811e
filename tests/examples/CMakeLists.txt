# The examples in the banners of the public headers. tools/lint compares them with these programs.
quern_cc_test(
  NAME quern_examples_test
  SRCS
    actors_test.cc
    asks_test.cc
    busy_grain_test.cc
    grains_test.cc
    kit_test.cc
    named_actors_test.cc
    network_layer_test.cc
    state_store_kit_test.cc
    systems_test.cc
    tools_test.cc
  DEPS quern::runtime quern::runtime_testing absl::synchronization)
if(TARGET quern_sqlite_state_store)
  target_sources(quern_examples_test PRIVATE sqlite_state_store_test.cc)
  target_link_libraries(quern_examples_test PRIVATE quern::sqlite_state_store)
endif()
if(TARGET quern_cluster_testing)
  target_sources(quern_examples_test PRIVATE simulation_test.cc)
  target_link_libraries(quern_examples_test PRIVATE quern::cluster_testing)
endif()

# A program with nodes cannot link the simulated cluster.
if(TARGET quern_node AND TARGET quern_control_plane_nats)
  quern_cc_test(
    NAME quern_cluster_examples_test
    SRCS cluster_test.cc locks_test.cc nats_test.cc node_test.cc remoting_test.cc
    DEPS quern::node quern::datacenter quern::cluster quern::cluster_proto quern::control_plane_embedded
         quern::control_plane_nats quern::asio_bridge quern::remoting_testing Threads::Threads)
endif()
