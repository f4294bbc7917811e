# Transactions, workflows and Fetch(): in virtual time, on the real stores, and in real processes.
foreach(part fetch postgres_state_store sqlite_state_store control_plane_etcd node_testing)
  if(NOT TARGET quern_${part})
    return()
  endif()
endforeach()
quern_cc_test(
  NAME quern_transaction_test
  SRCS storm_test.cc transaction_test.cc workflow_test.cc ../../../examples/transactions_test.cc
  DEPS quern::node_testing quern::runtime_testing quern::fetch absl::strings)
quern_cc_test(
  NAME quern_step_test
  SRCS step_calls_test.cc step_ends_test.cc step_places_test.cc
  DEPS quern::node_testing quern::runtime_testing quern::fetch absl::strings)
quern_cc_test(NAME quern_contention_test SRCS contention_test.cc DEPS quern::node_testing quern::runtime_testing)

quern_cc_test(
  NAME quern_transaction_stores_test
  SRCS stores_test.cc ../../../cluster/etcd/etcd_test_cluster.cc
  DEPS quern::node quern::postgres_state_store quern::local_postgres quern::sqlite_state_store quern::control_plane_etcd
       quern::control_plane_nats quern::control_plane_testing quern::runtime_testing quern::support_http PkgConfig::QUERN_PQ absl::strings
  LABELS integration)
# It shares the result of initdb with tests/runtime/postgres.
target_compile_definitions(quern_transaction_stores_test PRIVATE QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/../postgres/data")

quern_cc_binary(NAME quern_teller_node SRCS teller_node.cc DEPS quern::node quern::fetch UNOPTIMISED)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
function(teller_test name)
  add_test(NAME transactions.${name}
           COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/python/installed.py ${PROJECT_BINARY_DIR}/tests/python/venv
                   ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py ${PROJECT_BINARY_DIR}/tools/quern ${PROJECT_BINARY_DIR} ${ARGN})
  set_tests_properties(transactions.${name} PROPERTIES LABELS integration TIMEOUT 600)
endfunction()
teller_test(fetch)
teller_test(stored)
if(TARGET quern_postgres_pair)
  teller_test(kills KillsTest.test_a_node_and_the_database)  # ./dev faults runs the long case
endif()
