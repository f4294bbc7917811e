# The Python client, as pip installs it: alone, against scripted faults, and against the real nodes of tests/service/http.
foreach(suite policy values faults nodes)
  add_test(NAME python.${suite} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/installed.py ${CMAKE_CURRENT_BINARY_DIR}/venv
                                        ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(python.${suite} PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT HTTP_NODE=$<TARGET_FILE:quern_http_node>)
endforeach()
