foreach(name reliable_delivery work_pulling)
  quern_sample(NAME ${name} SRCS ${name}.cc DEPS quern::channel_actors EXPECTED expected/${name}.txt)
endforeach()
