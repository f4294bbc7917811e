# The tests of seal/, carrier/ and discovery/. Nearly all of them use keys.
if(NOT QUERN_BUILD_TLS OR NOT QUERN_BUILD_TESTS)
  return()
endif()
quern_cc_test(
  NAME quern_gossip_carrier_test
  SRCS
    carrier/network_carrier_test.cc
    carrier/real_cluster_test.cc
    carrier/sealer_test.cc
    carrier/search_list_test.cc
    carrier/seeker_test.cc
    carrier/sockets_test.cc
    ${PROJECT_SOURCE_DIR}/remoting/gossip/fuzz/carrier_fuzz.cc
  DEPS quern::gossip quern::support quern::remoting_testing quern::runtime_testing absl::flat_hash_map quern::support_tls OpenSSL::SSL Threads::Threads)
target_include_directories(quern_gossip_carrier_test PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/tests
                                                             ${PROJECT_SOURCE_DIR}/remoting/src ${PROJECT_SOURCE_DIR}/remoting/gossip/fuzz)
if(TARGET quern_gossip_nats)
  target_sources(quern_gossip_carrier_test PRIVATE carrier/nats_discovery_test.cc ../examples/gossip_transport_test.cc)
  target_link_libraries(quern_gossip_carrier_test PRIVATE quern::gossip_nats quern::control_plane_nats)
endif()
