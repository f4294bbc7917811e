# The libFuzzer targets (preset `fuzz`, clang). The tests run the same functions on the corpus and on random input.
if(QUERN_BUILD_TLS)
  quern_plain_fuzz(carrier quern::gossip::FuzzCarrier)
  target_link_libraries(quern_carrier_fuzz PRIVATE quern::gossip absl::flat_hash_map)
  target_include_directories(quern_carrier_fuzz PRIVATE ${PROJECT_SOURCE_DIR}/remoting/gossip/src)
endif()

quern_plain_fuzz(membership quern::gossip::FuzzMembership)
target_link_libraries(quern_membership_fuzz PRIVATE quern::gossip_testing quern::gossip_proto)
