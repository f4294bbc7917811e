include_directories(${PROJECT_SOURCE_DIR}/datacenter/src)

quern_cc_test(
  NAME quern_datacenter_test
  SRCS final_level_test.cc gateways_test.cc mirrored_cluster_test.cc placement_test.cc registry_test.cc sockets_test.cc
       features/foreign_actors_test.cc features/global_names_test.cc features/grain_calls_test.cc
  DEPS quern::node_testing quern::datacenter quern::datacenter_proto quern::cluster_proto quern::control_plane_embedded
       quern::runtime_testing absl::synchronization)
quern_test_unit(quern_datacenter_test state home_lookup_test.cc home_rows_test.cc home_state_store_test.cc home_state_storm_test.cc
                mirror_loss_test.cc mirror_repair_test.cc ../examples/home_state_test.cc)

# The protocols of homes and relays, and three datacenters of whole nodes, in virtual time. `./dev sim datacenters` runs more seeds.
quern_cc_test(
  NAME quern_datacenter_simulation_test OPTIMISED
  SRCS home/home_protocol_test.cc relay/relay_test.cc simulation/control_plane_faults_test.cc simulation/failover_test.cc
       simulation/faults.cc simulation/journal.cc simulation/pitfalls_test.cc simulation/recovery_test.cc simulation/storm_test.cc
  DEPS quern::node_testing quern::datacenter quern::datacenter_proto quern::control_plane_embedded quern::runtime_testing
  TIMEOUT 300)
