if(NOT TARGET quern_channel_actors OR NOT TARGET quern_node)
  return()
endif()
quern_cc_binary(NAME quern_delivery_bench SRCS main.cc DEPS quern::channel_actors quern::bench_harness quern::node)
