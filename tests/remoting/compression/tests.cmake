if(QUERN_BUILD_ZSTD AND QUERN_BUILD_BROTLI AND QUERN_BUILD_GZIP)
  quern_cc_test(
    NAME quern_remoting_compression_test
    SRCS compression/compressor_test.cc
    DEPS quern::remoting Threads::Threads)
  if(QUERN_BUILD_TESTS)
    target_include_directories(quern_remoting_compression_test PRIVATE ${PROJECT_SOURCE_DIR}/remoting/src)
    target_compile_definitions(quern_remoting_compression_test PRIVATE $<$<BOOL:${QUERN_BUILD_SNAPPY}>:QUERN_WITH_SNAPPY>)
  endif()
endif()
