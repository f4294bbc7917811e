if(TARGET quern_node)
  quern_sample(NAME slow_consumer SRCS slow_consumer.cc DEPS quern::node)
endif()
