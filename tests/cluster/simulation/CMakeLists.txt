# Simulations in virtual time and one thread. `quern_simulation_run` runs any number of seeds.
include_directories(${PROJECT_SOURCE_DIR}/cluster/src)
quern_cc_test(
  NAME quern_simulation_test OPTIMISED
  SRCS chaos_test.cc evidence_test.cc lost_lease_test.cc partition_test.cc peer_lease_bugs_test.cc peer_lease_test.cc planted_bugs_test.cc
       scenarios_test.cc store_recovery_test.cc
  DEPS quern::cluster_testing quern::control_plane_embedded quern::runtime_testing
  TIMEOUT 600)
quern_cc_binary(NAME quern_simulation_run SRCS run.cc DEPS quern::cluster_testing)
