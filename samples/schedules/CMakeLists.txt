if(NOT TARGET quern_node)
  return()
endif()
foreach(name nightly_job reminder order_outbox)
  quern_sample(NAME ${name} SRCS ${name}.cc DEPS quern::node quern::channel_actors EXPECTED expected/${name}.txt)
  target_compile_options(quern_sample_${name} PRIVATE -O0)  # they run for moments
endforeach()
