quern_cc_test(
  NAME quern_delivery_test
  SRCS delivery/machines_test.cc delivery/property_test.cc delivery/reliable_producer_test.cc delivery/work_pool_test.cc
  DEPS quern::channel_actors quern::runtime_testing)
