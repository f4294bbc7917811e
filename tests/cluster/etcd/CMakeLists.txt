# The control plane on real servers: `etcd` and `etcdctl` from PATH, which each test starts on free ports of its own.
if(NOT TARGET quern_control_plane_etcd OR NOT TARGET quern_node)
  return()
endif()
set(tls_srcs)
set(tls_deps)
if(QUERN_BUILD_TLS)
  set(tls_srcs etcd_security_test.cc)
  set(tls_deps OpenSSL::Crypto)
endif()
quern_cc_test(
  NAME quern_etcd_test
  SRCS
    etcd_conformance_test.cc
    etcd_control_plane_test.cc
    etcd_history_test.cc
    etcd_node_test.cc
    etcd_test_cluster.cc
    ../../examples/etcd_test.cc
    ${tls_srcs}
  DEPS quern::control_plane_etcd quern::control_plane_testing quern::node quern::runtime_testing quern::support quern::support_http ${tls_deps}
  LABELS integration
  TIMEOUT 120)
target_include_directories(quern_etcd_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/providers/etcd/src)
if(TARGET quern_sqlite_state_store)
  target_sources(quern_etcd_test PRIVATE ../../examples/state_transfer_test.cc)
  target_link_libraries(quern_etcd_test PRIVATE quern::sqlite_state_store)
endif()
if(TARGET quern_sample_cluster_hello)
  target_compile_definitions(quern_etcd_test PRIVATE QUERN_CLUSTER_HELLO="$<TARGET_FILE:quern_sample_cluster_hello>")
  add_dependencies(quern_etcd_test quern_sample_cluster_hello)
endif()
