# A durable state store for any number of processes.
quern_cc_library(
  NAME postgres_state_store
  HDRS include/quern/runtime/internal/postgres_transaction.h include/quern/runtime/postgres_state_store.h
  SRCS
    src/abandoned_sessions.cc
    src/address.cc
    src/amendments.cc
    src/batch.cc
    src/batch_runner.cc
    src/call_queue.cc
    src/connection.cc
    src/durability.cc
    src/event_cleaner.cc
    src/histories.cc
    src/history_schema.cc
    src/history_sql.cc
    src/index_list.cc
    src/json_indexes.cc
    src/json_sql.cc
    src/known_records.cc
    src/lane.cc
    src/locked_records.cc
    src/login.cc
    src/migrations.cc
    src/moment.cc
    src/patch.cc
    src/patch_bases.cc
    src/postgres_probe.cc
    src/postgres_rows.cc
    src/postgres_state_store.cc
    src/postgres_transaction.cc
    src/query_sql.cc
    src/replays.cc
    src/row_schema.cc
    src/row_sql.cc
    src/sender.cc
    src/session.cc
    src/tables.cc
    src/write_lists.cc
  DEPS quern::runtime_base
  PRIVATE_DEPS PkgConfig::QUERN_PQ PkgConfig::XXHASH quern::support absl::strings absl::synchronization absl::time)

# A server on this machine, for `quern dev`, benchmarks and tests.
quern_cc_library(
  NAME local_postgres
  INCLUDE src
  HDRS src/local_postgres.h
  SRCS src/local_postgres.cc
  DEPS quern::runtime_base quern::support quern::support_process
  PRIVATE_DEPS PkgConfig::QUERN_PQ absl::strings
  COLD INTERNAL)
