if(TARGET quern_channel)
  quern_cc_binary(NAME quern_topic_bench SRCS fan_out.cc DEPS quern::channel quern::bench_harness)
endif()
