# The record and its parts, with the same cases in memory, on SQLite, on a real PostgreSQL and on a store without rows.
if(NOT TARGET quern_postgres_state_store OR NOT TARGET quern_sqlite_state_store)
  return()
endif()
quern_cc_test(
  NAME quern_record_test
  SRCS crash_test.cc formats_test.cc growth_test.cc map_references_test.cc own_part_test.cc rules_test.cc stored_map_test.cc ../../examples/stored_map_test.cc
  DEPS quern::postgres_state_store quern::local_postgres quern::sqlite_state_store quern::channel_actors quern::runtime_testing
       PkgConfig::QUERN_PQ absl::strings absl::synchronization
  LABELS integration)
quern_include_sources(quern_record_test service/durable runtime)
# It shares the result of initdb with tests/runtime/postgres.
target_compile_definitions(quern_record_test PRIVATE QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/../postgres/data")

quern_cc_test(
  NAME quern_erasure_test
  SRCS erasure_test.cc expired_replies_test.cc ../../examples/erase_test.cc
  DEPS quern::postgres_state_store quern::local_postgres quern::sqlite_state_store quern::channel_actors quern::runtime_testing
       PkgConfig::QUERN_PQ PkgConfig::SQLITE3 absl::strings absl::synchronization
  LABELS integration)
target_compile_definitions(quern_erasure_test PRIVATE QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/../postgres/data")
