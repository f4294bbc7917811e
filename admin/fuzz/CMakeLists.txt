# The libFuzzer targets (preset `fuzz`, clang). Tests run the same functions on mutated requests.
add_executable(quern_admin_fuzz request_fuzz.cc request_fuzz_main.cc)
add_executable(quern_http_fuzz call_fuzz.cc call_fuzz_main.cc)
foreach(target quern_admin_fuzz quern_http_fuzz)
  target_link_libraries(${target} PRIVATE quern_options quern::admin quern::admin_proto)
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/admin/src)
  target_compile_options(${target} PRIVATE -fsanitize=fuzzer)
  target_link_options(${target} PRIVATE -fsanitize=fuzzer)
endforeach()
