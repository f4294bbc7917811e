# Three datacenters of whole nodes in virtual time. `./dev sim datacenters` runs more seeds.
quern_cc_test(
  NAME quern_datacenter_simulation_test OPTIMISED
  SRCS control_plane_faults_test.cc failover_test.cc faults.cc journal.cc pitfalls_test.cc recovery_test.cc storm_test.cc
  DEPS quern::node_testing quern::datacenter_proto
  TIMEOUT 300)
target_include_directories(quern_datacenter_simulation_test PRIVATE ${PROJECT_SOURCE_DIR}/datacenter/src)
