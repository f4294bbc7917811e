# A program's second release: changed types and options, indexes, and the check before a deployment.
if(NOT TARGET quern_postgres_state_store OR NOT TARGET quern_sqlite_state_store)
  return()
endif()
quern_cc_test(
  NAME quern_changes_test
  SRCS bare_values_test.cc changes_test.cc event_changes_test.cc
  DEPS quern::node quern::node_testing quern::runtime_testing quern::json absl::strings protobuf::libprotobuf)
quern_unit(quern_changes_test bare_values bare_values)
quern_unit(quern_changes_test events event_changes)

quern_cc_test(
  NAME quern_signs_test
  SRCS signs_test.cc
  DEPS quern::node quern::node_testing quern::runtime_testing)

quern_cc_test(
  NAME quern_releases_test
  SRCS check_test.cc events_test.cc extremes_test.cc indexes_test.cc refresh_test.cc waiting_check_test.cc
  DEPS quern::postgres_state_store quern::local_postgres quern::node quern::node_testing quern::sqlite_state_store quern::runtime_testing
       quern::control_plane_nats quern::channel_nats PkgConfig::QUERN_PQ PkgConfig::SQLITE3 absl::strings absl::synchronization
  LABELS integration)
quern_unit(quern_releases_test waiting waiting_check)
# It shares the result of initdb with tests/runtime/postgres.
target_compile_definitions(quern_releases_test PRIVATE QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/../postgres/data")
