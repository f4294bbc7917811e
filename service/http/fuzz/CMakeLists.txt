# The libFuzzer target (preset `fuzz`, clang). A test runs the same function on mutated requests.
add_executable(quern_http_fuzz call_fuzz.cc call_fuzz_main.cc)
target_link_libraries(quern_http_fuzz PRIVATE quern_options quern::http protobuf::libprotobuf)
quern_include_sources(quern_http_fuzz service/http)
target_compile_options(quern_http_fuzz PRIVATE -fsanitize=fuzzer)
target_link_options(quern_http_fuzz PRIVATE -fsanitize=fuzzer)
