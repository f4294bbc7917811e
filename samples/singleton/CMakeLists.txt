if(TARGET quern_node)
  quern_sample(NAME singleton SRCS singleton.cc DEPS quern::node)
endif()
