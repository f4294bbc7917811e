if(TARGET quern_node)
  quern_sample(NAME rolling_restart SRCS rolling_restart.cc DEPS quern::node)
endif()
