if(NOT TARGET quern_channel OR NOT QUERN_BUILD_TLS)
  return()
endif()
quern_cc_binary(NAME quern_channels_bench SRCS delay_line.cc main.cc DEPS quern::channel quern::bench_harness PkgConfig::XXHASH)
