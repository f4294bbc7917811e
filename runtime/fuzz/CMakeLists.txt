# Fuzzes derived codecs with libFuzzer (preset `fuzz`, clang). quern_runtime_codec_test runs the
# corpus, too.
add_executable(quern_codec_fuzz codec_fuzz.cc fuzz_main.cc)
target_link_libraries(quern_codec_fuzz PRIVATE quern_options quern::runtime_base)
target_compile_options(quern_codec_fuzz PRIVATE -fsanitize=fuzzer)
target_link_options(quern_codec_fuzz PRIVATE -fsanitize=fuzzer)

add_executable(quern_record_fuzz record_fuzz.cc)
target_link_libraries(quern_record_fuzz PRIVATE quern_options quern::runtime_base)
target_compile_options(quern_record_fuzz PRIVATE -fsanitize=fuzzer)
target_link_options(quern_record_fuzz PRIVATE -fsanitize=fuzzer)
