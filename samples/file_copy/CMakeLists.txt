if(TARGET quern_node)
  quern_sample(NAME file_copy SRCS file_copy.cc DEPS quern::node)
endif()
