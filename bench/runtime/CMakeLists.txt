if(NOT TARGET quern_runtime)
  return()
endif()
quern_cc_binary(
  NAME quern_runtime_bench
  SRCS
    ask_bench.cc
    grain_bench.cc
    main.cc
    spawn_bench.cc
    tell_bench.cc
    timer_bench.cc
  DEPS quern::runtime quern::bench_harness benchmark::benchmark)
if(TARGET protobuf::libprotobuf)
  quern_proto_library(NAME codec_bench_proto SRCS codec_bench.proto INTERNAL)
  quern_cc_binary(
    NAME quern_codec_bench
    SRCS codec_bench.cc
    DEPS quern::runtime_base quern::codec_bench_proto benchmark::benchmark)
endif()
