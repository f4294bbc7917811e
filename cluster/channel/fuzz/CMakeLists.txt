# The libFuzzer target (preset `fuzz`, clang). A test runs the same function on random input.
add_executable(quern_channel_fuzz wire_fuzz.cc wire_fuzz_main.cc)
target_link_libraries(quern_channel_fuzz PRIVATE quern_options quern::channel quern::channel_wire_proto quern::runtime_testing
                                                 absl::btree absl::flat_hash_set)
target_include_directories(quern_channel_fuzz PRIVATE ${PROJECT_SOURCE_DIR}/cluster/channel/src)
target_compile_options(quern_channel_fuzz PRIVATE -fsanitize=fuzzer)
target_link_options(quern_channel_fuzz PRIVATE -fsanitize=fuzzer)
