# User lanes on eight workers per node. CI also runs this program under ThreadSanitizer.
quern_cc_test(
  NAME quern_lanes_test
  SRCS blocked_threads_test.cc refused_watch_test.cc traffic_test.cc unread_log_test.cc
  DEPS quern::cluster quern::control_plane_embedded quern::runtime_testing quern::support
  LABELS integration
  TIMEOUT 120)
if(QUERN_BUILD_TLS AND TARGET quern_lanes_test)
  target_compile_definitions(quern_lanes_test PRIVATE QUERN_LANES_TEST_TLS)
endif()
