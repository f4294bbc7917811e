# The state store on PostgreSQL, with real servers. Each test starts its own.
if(NOT TARGET quern_postgres_state_store OR NOT TARGET quern_sqlite_state_store)
  return()
endif()
quern_cc_test(
  NAME quern_postgres_test
  SRCS faults_test.cc migrations_test.cc node_test.cc patch_test.cc rows_test.cc store_test.cc ../../cluster/nats/nats_proxy.cc ../../examples/postgres_state_store_test.cc
  DEPS quern::postgres_state_store quern::local_postgres quern::node quern::datacenter quern::control_plane_nats quern::sqlite_state_store
       quern::runtime_testing PkgConfig::QUERN_PQ absl::strings absl::synchronization
  LABELS integration)
target_include_directories(quern_postgres_test PRIVATE ${PROJECT_SOURCE_DIR}/service/node/src)
target_compile_definitions(quern_postgres_test PRIVATE QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/data")
quern_cc_test(
  NAME quern_postgres_sessions_test
  SRCS sessions_test.cc
  DEPS quern::postgres_state_store quern::local_postgres quern::runtime_testing PkgConfig::QUERN_PQ absl::strings absl::synchronization
  LABELS integration)
target_compile_definitions(quern_postgres_sessions_test PRIVATE QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/data")
quern_cc_test(
  NAME quern_store_loss_test
  SRCS last_commit_test.cc loss_gates_test.cc returning_store_test.cc store_loss_test.cc
  DEPS quern::postgres_state_store quern::local_postgres quern::node quern::control_plane_nats quern::sqlite_state_store
       quern::runtime_testing PkgConfig::QUERN_PQ PkgConfig::SQLITE3 absl::strings absl::synchronization
  LABELS integration)
target_compile_definitions(quern_store_loss_test PRIVATE QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/data")
