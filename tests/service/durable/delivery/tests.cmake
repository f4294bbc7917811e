quern_cc_test(
  NAME quern_delivery_test
  SRCS delivery/first_layouts_test.cc delivery/job_board_test.cc delivery/machines_test.cc delivery/parked_test.cc
       delivery/property_test.cc delivery/reliable_producer_test.cc
       delivery/work_pool_test.cc
  DEPS quern::channel_actors quern::runtime_testing quern::support)

quern_cc_test(
  NAME quern_backlog_test
  SRCS delivery/backlog_test.cc
  DEPS quern::channel_actors quern::runtime_testing
  TIMEOUT 120)

quern_cc_test(
  NAME quern_delivery_cluster_test
  SRCS delivery/cluster_test.cc
  DEPS quern::channel_actors quern::node quern::runtime_testing
  LABELS integration
  TIMEOUT 120)
if(TARGET quern_control_plane_nats)
  target_link_libraries(quern_delivery_cluster_test PRIVATE quern::control_plane_nats)
  target_compile_definitions(quern_delivery_cluster_test PRIVATE QUERN_TEST_WITH_NATS)
endif()
