quern_cc_test(
  NAME quern_schedule_rows_test
  SRCS schedule/clock_steps_test.cc schedule/pager_test.cc schedule/unsaved_work_test.cc schedule/wake_up_scan_test.cc schedule/wake_up_test.cc
  DEPS quern::channel_actors quern::runtime_testing absl::flat_hash_map absl::strings
  TIMEOUT 120)
if(NOT TARGET quern_node_testing)
  return()
endif()
quern_cc_test(
  NAME quern_schedule_test
  SRCS schedule/cleared_consumer_test.cc schedule/client_test.cc schedule/closing_test.cc schedule/held_saves_test.cc
       schedule/import_test.cc schedule/machines_test.cc schedule/merge_test.cc schedule/outbox_test.cc
       schedule/outbox_failover_test.cc schedule/outbox_record_test.cc schedule/schedule_tick_test.cc
       schedule/schedules_test.cc schedule/storm_test.cc ../examples/schedules_test.cc
  DEPS quern::channel_actors quern::node_testing absl::flat_hash_map absl::strings
  TIMEOUT 120)
quern_cc_test(NAME quern_unattended_test SRCS schedule/unattended_test.cc delivery/rejoin_test.cc
              DEPS quern::channel_actors quern::node_testing TIMEOUT 120)
quern_cc_test(NAME quern_home_schedule_test SRCS schedule/databases_test.cc schedule/fixed_homes_test.cc schedule/home_schedules_test.cc
                   schedule/strays_test.cc
              DEPS quern::channel_actors quern::node_testing quern::datacenter_proto TIMEOUT 120)
