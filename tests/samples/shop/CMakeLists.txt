# samples/shop in real processes, under the Python client. `./dev faults` runs the long case, and `./dev dashboard` tests the page.
if(NOT TARGET quern_sample_shop OR NOT TARGET quern_tool)
  return()
endif()
function(shop_test name case)
  add_test(NAME shop.${name}
           COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/python/installed.py ${PROJECT_BINARY_DIR}/tests/python/venv
                   ${CMAKE_CURRENT_SOURCE_DIR}/shop_test.py $<TARGET_FILE:quern_tool> ${PROJECT_BINARY_DIR} ${case})
  set_tests_properties(shop.${name} PROPERTIES LABELS integration TIMEOUT 600)
endfunction()
shop_test(sqlite SqliteTest)
if(TARGET quern_postgres_pair)
  shop_test(datacenters DatacentersTest.test_a_rolling_restart_and_a_database_kill_fail_no_request)
endif()
if(QUERN_SANITIZE AND TEST shop.datacenters)
  set_tests_properties(shop.datacenters PROPERTIES RUN_SERIAL ON)  # beside other tests, its nodes cannot answer within an attempt
endif()
