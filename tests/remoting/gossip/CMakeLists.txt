# Gossip in virtual time and on loopback.
quern_cc_test(
  NAME quern_gossip_test
  SRCS node/back_pressure_test.cc node/gossip_test.cc node/messaging_test.cc node/number_check_test.cc node/replicated_map_test.cc
       node/wrong_clock_test.cc
  DEPS quern::gossip quern::gossip_proto quern::gossip_testing quern::gossip_nats quern::control_plane_nats quern::remoting_testing
       quern::runtime quern::runtime_testing quern::support_tls OpenSSL::SSL absl::flat_hash_map absl::strings Threads::Threads)
quern_test_unit(quern_gossip_test carrier carrier/nats_discovery_test.cc carrier/network_carrier_test.cc carrier/real_cluster_test.cc
                carrier/sealer_test.cc carrier/search_list_test.cc carrier/seeker_test.cc carrier/sockets_test.cc swim/broadcaster_test.cc
                swim/departure_test.cc swim/membership_test.cc swim/values_test.cc swim/view_test.cc
                ../../../remoting/gossip/fuzz/carrier_fuzz.cc ../../../remoting/gossip/fuzz/membership_fuzz.cc
                ../../examples/gossip_transport_test.cc ../../examples/gossip_values_test.cc)
quern_test_unit(quern_gossip_test plugins carrier/custom_resolver_test.cc node/joining_test.cc node/loopback_test.cc node/msgpack_test.cc
                ../../examples/gossip_api_test.cc ../../examples/gossip_plugins_test.cc)
quern_include_sources(quern_gossip_test remoting/gossip remoting)
target_include_directories(quern_gossip_test PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/remoting/gossip/fuzz)
target_compile_definitions(quern_gossip_test PRIVATE QUERN_CORPUS="${PROJECT_SOURCE_DIR}/remoting/gossip/fuzz/corpus")
