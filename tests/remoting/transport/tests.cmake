quern_cc_test(
  NAME quern_transport_test
  SRCS
    transport/memory_network_test.cc
    transport/transport_conformance_test.cc
    transport/websocket_mount_test.cc
    transport/websocket_test.cc
    ${PROJECT_SOURCE_DIR}/tests/examples/transports_test.cc
  DEPS quern::remoting quern::support quern::remoting_testing
  LABELS integration)
target_include_directories(quern_transport_test PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/tests
                                                        ${PROJECT_SOURCE_DIR}/remoting/src)
if(QUERN_BUILD_TLS)
  target_sources(quern_transport_test PRIVATE transport/encrypted_transports_test.cc)
  target_link_libraries(quern_transport_test PRIVATE quern::support_tls OpenSSL::SSL)
endif()
if(TARGET quern_node)
  target_sources(quern_transport_test PRIVATE transport/websocket_cluster_test.cc)
  target_link_libraries(quern_transport_test PRIVATE quern::node)
endif()
