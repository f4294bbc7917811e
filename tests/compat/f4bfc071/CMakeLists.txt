# The stores of commit f4bfc071. Their tests use the bank and the scripts of ../0d90d340.
if(NOT TARGET quern_compat_bank)
  return()
endif()

add_executable(quern_compat_depot depot/main.cc)
target_link_libraries(quern_compat_depot PRIVATE quern_options quern::node)
target_compile_options(quern_compat_depot PRIVATE -O0)

set(programs QUERN_COMPAT_BANK=$<TARGET_FILE:quern_compat_bank> QUERN_COMPAT_DEPOT=$<TARGET_FILE:quern_compat_depot>
             QUERN_COMPAT_POSTGRES=$<TARGET_FILE:quern_postgres_pair> QUERN_COMPAT_SHOP=$<TARGET_FILE:quern_compat_shop>
             QUERN_COMPAT_TOOL=$<TARGET_FILE:quern_tool>)
foreach(service Bank Depot)
  foreach(store sqlite postgres nats backup_into_sqlite backup_into_postgres)
    string(TOLOWER compat.f4bfc071.${service}.${store} name)
    add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/released_stores_test.py ${service}Test.test_${store})
    set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT "${programs}")
  endforeach()
endforeach()
