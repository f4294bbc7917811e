# The libFuzzer targets (preset `fuzz`, clang). The tests run the same functions on the corpus and on random input.
function(quern_remoting_fuzz name)
  add_executable(quern_${name}_fuzz ${ARGN})
  target_link_libraries(quern_${name}_fuzz PRIVATE quern_options quern::remoting quern::support quern::wire_proto)
  target_include_directories(quern_${name}_fuzz PRIVATE ${PROJECT_SOURCE_DIR}/remoting/src)
  target_compile_options(quern_${name}_fuzz PRIVATE -fsanitize=fuzzer)
  target_link_options(quern_${name}_fuzz PRIVATE -fsanitize=fuzzer)
endfunction()

# A target whose entry point only calls `entry`, which NAME_fuzz.h declares. Gossip uses it, too.
function(quern_plain_fuzz name entry)
  quern_remoting_fuzz(${name} ${name}_fuzz.cc ${PROJECT_SOURCE_DIR}/remoting/fuzz/fuzz_main.cc)
  target_compile_definitions(quern_${name}_fuzz PRIVATE QUERN_FUZZ_FUNCTION=${entry}
                                                        QUERN_FUZZ_HEADER="${CMAKE_CURRENT_SOURCE_DIR}/${name}_fuzz.h")
endfunction()

quern_plain_fuzz(chunk quern::remoting::FuzzChunks)
target_link_libraries(quern_chunk_fuzz PRIVATE quern::remoting_testing absl::flat_hash_map)
quern_plain_fuzz(compression quern::remoting::FuzzCompression)
quern_plain_fuzz(connection quern::remoting::FuzzConnection)
quern_plain_fuzz(stream quern::remoting::FuzzStream)
if(QUERN_BUILD_TLS)
  quern_remoting_fuzz(tls tls_fuzz.cc tls_fuzz_main.cc)
  target_link_libraries(quern_tls_fuzz PRIVATE quern::support_tls OpenSSL::SSL)
endif()
