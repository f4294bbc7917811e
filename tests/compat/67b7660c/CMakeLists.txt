# The stores of commit 67b7660c. Their tests use the programs and scripts of the earlier commits, and a kiosk.
if(NOT TARGET quern_compat_depot)
  return()
endif()

add_executable(quern_compat_kiosk kiosk.cc)
target_link_libraries(quern_compat_kiosk PRIVATE quern_options quern::node)
target_compile_options(quern_compat_kiosk PRIVATE -O0)

set(programs QUERN_COMPAT_BANK=$<TARGET_FILE:quern_compat_bank> QUERN_COMPAT_DEPOT=$<TARGET_FILE:quern_compat_depot>
             QUERN_COMPAT_KIOSK=$<TARGET_FILE:quern_compat_kiosk> QUERN_COMPAT_POSTGRES=$<TARGET_FILE:quern_postgres_pair>
             QUERN_COMPAT_SHOP=$<TARGET_FILE:quern_compat_shop> QUERN_COMPAT_TOOL=$<TARGET_FILE:quern_tool>)
foreach(case Bank.sqlite Depot.sqlite Depot.postgres Depot.nats Depot.backup_into_sqlite Kiosk.sqlite Kiosk.nats Shop.nats)
  string(TOLOWER compat.67b7660c.${case} name)
  string(REPLACE . Test.test_ method ${case})
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/later_stores_test.py ${method})
  set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT "${programs}")
endforeach()
