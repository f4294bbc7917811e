# The renewal, loss, replacement and observation of leases, in virtual time.
quern_cc_test(
  NAME quern_membership_test OPTIMISED
  SRCS
    bad_records_test.cc
    lease_times_test.cc
    lost_lease_test.cc
    many_at_once_test.cc
    observers_test.cc
    reach_check_test.cc
    renewal_history_test.cc
    suspicion_test.cc
  DEPS quern::cluster_protocol quern::control_plane_embedded quern::cluster_proto quern::runtime_testing
  TIMEOUT 300)
target_include_directories(quern_membership_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/src
                                                         ${PROJECT_SOURCE_DIR}/tests/cluster)
