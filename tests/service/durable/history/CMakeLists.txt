# Events, projections and queries, with the same cases in memory, on SQLite and on a real PostgreSQL.
if(NOT TARGET quern_postgres_state_store OR NOT TARGET quern_sqlite_state_store)
  return()
endif()
quern_cc_test(
  NAME quern_history_test
  SRCS journal_test.cc node_test.cc projection_test.cc query_test.cc transfer_test.cc ../../../examples/history_test.cc
  DEPS quern::postgres_state_store quern::local_postgres quern::node quern::datacenter quern::sqlite_state_store
       quern::node_testing quern::runtime_testing PkgConfig::QUERN_PQ PkgConfig::SQLITE3 absl::strings absl::synchronization
  LABELS integration)
# It shares the result of initdb with tests/runtime/postgres.
target_compile_definitions(quern_history_test PRIVATE QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/../postgres/data")

quern_cc_test(
  NAME quern_history_stalls_test
  SRCS stalls_test.cc
  DEPS quern::postgres_state_store quern::local_postgres quern::durable quern::sqlite_state_store quern::runtime_testing
       PkgConfig::QUERN_PQ PkgConfig::SQLITE3 absl::strings absl::synchronization
  LABELS integration)
target_compile_definitions(quern_history_stalls_test PRIVATE QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/../postgres/data")
