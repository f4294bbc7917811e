quern_cc_test(
  NAME quern_support_test
  SRCS backoff_test.cc check_test.cc
  DEPS quern::support)
