if(TARGET quern_datacenter)
  quern_cc_test(NAME quern_datacenter_test SRCS final_level_test.cc gateways_test.cc registry_test.cc
                DEPS quern::datacenter quern::datacenter_proto quern::cluster_proto quern::control_plane_embedded
                     quern::runtime_testing quern::support)
  # The router is private; its tests see the module's own sources.
  target_include_directories(quern_datacenter_test PRIVATE ${PROJECT_SOURCE_DIR}/datacenter/src)
  quern_cc_test(NAME quern_home_test OPTIMISED SRCS home/home_protocol_test.cc
                DEPS quern::datacenter quern::datacenter_proto quern::control_plane_embedded quern::runtime_testing quern::support)
  target_include_directories(quern_home_test PRIVATE ${PROJECT_SOURCE_DIR}/datacenter/src)
  quern_cc_test(NAME quern_home_state_test
                SRCS home_lookup_test.cc home_rows_test.cc home_state_store_test.cc home_state_storm_test.cc mirror_loss_test.cc mirror_repair_test.cc
                     ../examples/home_state_test.cc
                DEPS quern::datacenter quern::datacenter_proto quern::control_plane_embedded quern::runtime_testing quern::support)
  target_include_directories(quern_home_state_test PRIVATE ${PROJECT_SOURCE_DIR}/datacenter/src)
  quern_cc_test(NAME quern_relay_test OPTIMISED SRCS relay/relay_test.cc
                DEPS quern::datacenter quern::datacenter_proto quern::control_plane_embedded quern::runtime_testing quern::support)
  target_include_directories(quern_relay_test PRIVATE ${PROJECT_SOURCE_DIR}/datacenter/src)
  quern_cc_test(NAME quern_datacenter_sockets_test SRCS sockets_test.cc
                DEPS quern::datacenter quern::datacenter_proto quern::control_plane_embedded absl::synchronization)
endif()
if(TARGET quern_node_testing)
  quern_cc_test(NAME quern_datacenter_placement_test SRCS placement_test.cc DEPS quern::node_testing)
endif()
if(TARGET quern_node_testing)
  quern_cc_test(NAME quern_global_features_test
                SRCS features/foreign_actors_test.cc features/global_names_test.cc features/grain_calls_test.cc
                DEPS quern::node_testing TIMEOUT 120)
  add_subdirectory(simulation)
endif()
if(TARGET quern_node_testing)
  quern_cc_test(NAME quern_mirrored_cluster_test SRCS mirrored_cluster_test.cc DEPS quern::node_testing TIMEOUT 120)
endif()
