# The promises of commit 0d90d340. They need a build with all parts, and use the scripts of ../ffa97f91.
if(NOT (TARGET quern_compat_shop AND TARGET quern_local_postgres))
  return()
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(here ${CMAKE_CURRENT_SOURCE_DIR})

quern_compat_test(
  NAME quern_compat_0d90d340_test
  SRCS snapshots.cc
  DEPS quern::admin quern::channel_actors quern::runtime_testing)
target_compile_definitions(quern_compat_0d90d340_test PRIVATE QUERN_COMPAT_SNAPSHOTS="${here}/data/snapshots")

add_executable(quern_compat_bank bank/main.cc)
target_link_libraries(quern_compat_bank PRIVATE quern_options quern::node quern::sqlite_state_store)
target_compile_options(quern_compat_bank PRIVATE -O0 -Wno-deprecated-declarations)

# quern_bank_test(name script argument..)
function(quern_bank_test name)
  set(programs QUERN_COMPAT_BANK=$<TARGET_FILE:quern_compat_bank> QUERN_COMPAT_POSTGRES=$<TARGET_FILE:quern_postgres_pair>
               QUERN_COMPAT_SHOP=$<TARGET_FILE:quern_compat_shop> QUERN_COMPAT_TOOL=$<TARGET_FILE:quern_tool>)
  add_test(NAME compat.0d90d340.${name} COMMAND ${Python3_EXECUTABLE} -B ${ARGN})
  set_tests_properties(compat.0d90d340.${name} PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT "${programs}")
endfunction()
foreach(store sqlite postgres nats export backup_into_sqlite backup_into_postgres)
  quern_bank_test(${store} ${here}/stores_test.py StoresTest.test_${store})
endforeach()
foreach(store sqlite postgres)
  quern_bank_test(early_kill_on_${store} ${here}/stores_test.py EarlyKillTest.test_${store})
endforeach()
quern_bank_test(operators ${here}/operators_test.py)
quern_bank_test(http ${PROJECT_SOURCE_DIR}/tests/python/installed.py ${PROJECT_BINARY_DIR}/tests/python/venv ${here}/http_test.py)
