if(QUERN_BUILD_ZSTD AND QUERN_BUILD_BROTLI AND QUERN_BUILD_GZIP)
  quern_cc_test(
    NAME quern_remoting_compression_test
    SRCS compression/compressor_test.cc
    DEPS quern::remoting Threads::Threads)
endif()
