if(NOT TARGET quern_channel_nats)
  return()
endif()

# The conformance suite runs on the store in memory, in virtual time, and on a real nats-server.
quern_cc_test(
  NAME quern_durable_test
  SRCS durable/jetstream_settings_test.cc durable/jetstream_test.cc durable/store_conformance_test.cc
  DEPS quern::channel_nats quern::runtime_testing
  LABELS integration)
if(TARGET quern_durable_test)
  target_include_directories(quern_durable_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/channel/providers/nats/src)
endif()
