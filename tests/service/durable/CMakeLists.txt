include_directories(${PROJECT_SOURCE_DIR}/cluster/channel/src ${PROJECT_SOURCE_DIR}/service/durable/src ${PROJECT_SOURCE_DIR}/remoting/gossip/src)

# Schedules and outboxes. CI also runs this program under AddressSanitizer.
quern_cc_test(
  NAME quern_schedule_test
  SRCS schedule/cleared_consumer_test.cc schedule/client_test.cc schedule/closing_test.cc schedule/held_saves_test.cc
       schedule/import_test.cc schedule/machines_test.cc schedule/merge_test.cc schedule/outbox_failover_test.cc
       schedule/outbox_record_test.cc schedule/outbox_test.cc schedule/schedule_tick_test.cc schedule/schedules_test.cc
       schedule/storm_test.cc ../../examples/schedules_test.cc
  DEPS quern::channel_actors quern::node_testing quern::runtime_testing quern::datacenter_proto absl::flat_hash_map absl::strings)
quern_include_sources(quern_schedule_test runtime)
quern_test_unit(quern_schedule_test stores schedule/clock_steps_test.cc schedule/databases_test.cc schedule/fixed_homes_test.cc
                schedule/home_schedules_test.cc schedule/pager_test.cc schedule/strays_test.cc schedule/unattended_test.cc
                schedule/unsaved_work_test.cc schedule/wake_up_scan_test.cc schedule/wake_up_test.cc)

# Reliable delivery, transactions and workflows.
quern_cc_test(
  NAME quern_durable_test
  SRCS delivery/backlog_test.cc delivery/first_layouts_test.cc delivery/job_board_test.cc delivery/machines_test.cc delivery/parked_test.cc
       delivery/property_test.cc delivery/rejoin_test.cc delivery/reliable_producer_test.cc delivery/work_pool_test.cc
  DEPS quern::channel_actors quern::node_testing quern::runtime_testing quern::fetch absl::strings)
quern_test_unit(quern_durable_test transactions transactions/contention_test.cc transactions/step_calls_test.cc
                transactions/step_ends_test.cc transactions/step_places_test.cc transactions/storm_test.cc transactions/transaction_test.cc
                transactions/workflow_test.cc ../../examples/transactions_test.cc)

# Events, projections, queries, transactions and delivery on real stores. CI also runs this program under AddressSanitizer.
quern_cc_test(
  NAME quern_durable_stores_test
  SRCS history/journal_test.cc history/node_test.cc history/projection_test.cc history/query_test.cc history/stalls_test.cc
       history/transfer_test.cc ../../examples/history_test.cc
  DEPS quern::node_testing quern::postgres_state_store quern::local_postgres quern::sqlite_state_store quern::control_plane_etcd
       quern::control_plane_nats quern::control_plane_testing quern::runtime_testing quern::support_http PkgConfig::QUERN_PQ
       PkgConfig::SQLITE3 absl::strings absl::synchronization
  LABELS integration)
quern_test_unit(quern_durable_stores_test clusters delivery/cluster_test.cc transactions/stores_test.cc
                ../../cluster/etcd/etcd_test_cluster.cc)
target_compile_definitions(quern_durable_stores_test PRIVATE ${postgres_template})

add_subdirectory(transactions)
