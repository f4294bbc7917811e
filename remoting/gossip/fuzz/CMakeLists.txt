# The libFuzzer targets (preset `fuzz`, clang). The tests run the same functions on the corpus and on random input.
if(QUERN_BUILD_TLS)
  add_executable(quern_carrier_fuzz carrier_fuzz.cc carrier_fuzz_main.cc)
  target_link_libraries(quern_carrier_fuzz PRIVATE quern_options quern::gossip quern::support absl::flat_hash_map)
  target_include_directories(quern_carrier_fuzz PRIVATE ${PROJECT_SOURCE_DIR}/remoting/gossip/src)
  target_compile_options(quern_carrier_fuzz PRIVATE -fsanitize=fuzzer)
  target_link_options(quern_carrier_fuzz PRIVATE -fsanitize=fuzzer)
endif()

add_executable(quern_membership_fuzz membership_fuzz.cc membership_fuzz_main.cc)
target_link_libraries(quern_membership_fuzz PRIVATE quern_options quern::gossip_testing quern::gossip_proto)
target_compile_options(quern_membership_fuzz PRIVATE -fsanitize=fuzzer)
target_link_options(quern_membership_fuzz PRIVATE -fsanitize=fuzzer)
