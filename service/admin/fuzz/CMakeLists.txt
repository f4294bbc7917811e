# The libFuzzer target (preset `fuzz`, clang). A test runs the same function on mutated requests.
add_executable(quern_admin_fuzz request_fuzz.cc request_fuzz_main.cc)
target_link_libraries(quern_admin_fuzz PRIVATE quern_options quern::admin quern::admin_proto)
quern_include_sources(quern_admin_fuzz service/admin service/http)
target_compile_options(quern_admin_fuzz PRIVATE -fsanitize=fuzzer)
target_link_options(quern_admin_fuzz PRIVATE -fsanitize=fuzzer)
