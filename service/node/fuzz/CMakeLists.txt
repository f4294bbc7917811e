# The libFuzzer target (preset `fuzz`, clang). A test runs the same function on random input.
add_executable(quern_config_fuzz config_fuzz.cc config_fuzz_main.cc)
target_link_libraries(quern_config_fuzz PRIVATE quern_options quern::node)
target_include_directories(quern_config_fuzz PRIVATE ${PROJECT_SOURCE_DIR}/service/node/src)
target_compile_options(quern_config_fuzz PRIVATE -fsanitize=fuzzer)
target_link_options(quern_config_fuzz PRIVATE -fsanitize=fuzzer)
