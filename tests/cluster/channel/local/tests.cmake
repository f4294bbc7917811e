quern_cc_test(
  NAME quern_channel_local_test
  SRCS local/threads_test.cc local/channel_test.cc local/hub_test.cc local/losses_test.cc local/system_test.cc
       ../examples/channels_test.cc
  DEPS quern::channel_actors quern::runtime_testing absl::synchronization)
