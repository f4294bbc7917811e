quern_sample(NAME topic_chat SRCS topic_chat.cc DEPS quern::channel EXPECTED expected/topic_chat.txt)
if(TARGET quern_channel_nats)
  quern_sample(NAME durable_jobs SRCS durable_jobs.cc DEPS quern::channel_nats EXPECTED expected/durable_jobs.txt)
endif()
