# Faults between a control plane and its NATS servers, on real servers behind a proxy that misbehaves.
set(tls_srcs)
set(tls_deps)
if(QUERN_BUILD_TLS)
  set(tls_srcs nats_login_test.cc nats_members_test.cc nats_security_test.cc openssl_exit_test.cc security_files_test.cc)
  set(tls_deps OpenSSL::Crypto OpenSSL::SSL)
endif()
quern_cc_test(
  NAME quern_nats_fault_test
  SRCS
    nats_batch_test.cc
    nats_bucket_test.cc
    nats_dial_error_test.cc
    nats_loss_test.cc
    nats_many_records_test.cc
    nats_process_test.cc
    nats_proxy.cc
    nats_reconnect_test.cc
    nats_setup_test.cc
    nats_tls_test.cc
    nats_url_test.cc
    replica_choice_test.cc
    ${tls_srcs}
  DEPS quern::control_plane_nats quern::control_plane_testing quern::cluster_proto quern::remoting
       quern::runtime_testing quern::support_nats quern::support_process ${tls_deps} PkgConfig::NATS
  LABELS integration
  TIMEOUT 300)
target_include_directories(quern_nats_fault_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/providers/nats/src)

# Three servers elect their leaders for minutes, so only `./dev faults` runs this program.
if(QUERN_BUILD_TLS)
  quern_cc_binary(
    NAME quern_three_servers_test
    SRCS three_servers_test.cc
    DEPS quern::control_plane_nats quern::control_plane_testing quern::remoting
       quern::support_nats quern::support_process GTest::gmock GTest::gtest_main UNOPTIMISED)
  target_include_directories(quern_three_servers_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/providers/nats/src)
endif()
