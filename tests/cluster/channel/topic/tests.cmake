# Topics and durable channels: in virtual time, in actors, and on sockets.
quern_cc_test(
  NAME quern_topic_test
  SRCS topic/durable_test.cc topic/durable_topic_test.cc topic/failed_jobs_test.cc
       topic/topics_test.cc topic/system_topics_test.cc ../examples/topics_test.cc
  DEPS quern::channel_actors quern::gossip_testing quern::runtime_testing)

quern_cc_test(
  NAME quern_topic_bridge_test
  SRCS topic/bridge_test.cc
  DEPS quern::channel quern::gossip_testing quern::topic_proto)
