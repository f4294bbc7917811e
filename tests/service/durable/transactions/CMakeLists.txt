# Transactions, workflows and Fetch() in real processes.
quern_cc_binary(NAME quern_teller_node SRCS teller_node.cc DEPS quern::node quern::fetch UNOPTIMISED)
function(teller_test name)
  add_test(NAME transactions.${name}
           COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/python/installed.py ${PROJECT_BINARY_DIR}/tests/python/venv
                   ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py ${PROJECT_BINARY_DIR}/tools/quern ${PROJECT_BINARY_DIR} ${ARGN})
  set_tests_properties(transactions.${name} PROPERTIES LABELS integration TIMEOUT 600)
endfunction()
teller_test(fetch)
teller_test(stored)
teller_test(kills KillsTest.test_a_node_and_the_database)  # ./dev faults runs the long case
