quern_cc_test(
  NAME quern_support_test
  SRCS backoff_test.cc bytes_test.cc callback_gate_test.cc check_test.cc scoped_executor_test.cc subprocess_test.cc url_test.cc
  DEPS quern::runtime_testing quern::support_process)
if(TARGET quern_support_test AND TARGET quern_support_tls)
  target_sources(quern_support_test PRIVATE tls_test.cc)
  target_link_libraries(quern_support_test PRIVATE quern::support_tls)
endif()
