# The files in deploy/, against the real programs.
if(NOT TARGET quern_tool OR NOT TARGET quern_sample_cluster_hello)
  return()
endif()


add_test(NAME deploy.datacenters COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/datacenters_test.py $<TARGET_FILE:quern_tool>)
set_tests_properties(deploy.datacenters PROPERTIES LABELS integration TIMEOUT 240)

foreach(part Systemd Container Kubernetes Monitoring)
  string(TOLOWER ${part} name)
  add_test(NAME deploy.${name} COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/python/installed.py
                                       ${PROJECT_BINARY_DIR}/tests/python/venv ${CMAKE_CURRENT_SOURCE_DIR}/deploy_test.py ${PROJECT_BINARY_DIR}
                                       $<TARGET_FILE:quern_tool> $<TARGET_FILE:quern_sample_cluster_hello> ${part}Test)
  set_tests_properties(deploy.${name} PROPERTIES LABELS integration TIMEOUT 240)
endforeach()
