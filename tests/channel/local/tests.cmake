if(QUERN_SANITIZE MATCHES "thread" AND NOT QUERN_FIBERS_SANITIZED)
  set(fiber_tests)  # cmake/fibers.cmake has said why
else()
  set(fiber_tests local/channel_test.cc local/hub_test.cc local/losses_test.cc local/system_test.cc
                  ../examples/channels_test.cc)
endif()
quern_cc_test(
  NAME quern_channel_local_test
  SRCS local/threads_test.cc ${fiber_tests}
  DEPS quern::channel_actors quern::runtime_testing absl::synchronization)
