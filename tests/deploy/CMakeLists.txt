# The files in deploy/, against the real programs.
if(NOT TARGET quern_tool OR NOT TARGET quern_sample_cluster_hello)
  return()
endif()

# The first python3 on the PATH need not be the one for which Debian installs python3-yaml.
function(quern_has_yaml result python)
  execute_process(COMMAND ${python} -c "import yaml" RESULT_VARIABLE failed OUTPUT_QUIET ERROR_QUIET)
  if(failed)
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()
find_program(QUERN_PYTHON_WITH_YAML python3 VALIDATOR quern_has_yaml)
if(NOT QUERN_PYTHON_WITH_YAML)
  set(QUERN_PYTHON_WITH_YAML python3)  # the tests then fail, and name the missing module
endif()

add_test(NAME deploy.datacenters COMMAND ${QUERN_PYTHON_WITH_YAML} -B ${CMAKE_CURRENT_SOURCE_DIR}/datacenters_test.py $<TARGET_FILE:quern_tool>)
set_tests_properties(deploy.datacenters PROPERTIES LABELS integration TIMEOUT 240)

foreach(part Systemd Container Kubernetes Monitoring)
  string(TOLOWER ${part} name)
  add_test(NAME deploy.${name} COMMAND ${QUERN_PYTHON_WITH_YAML} -B ${CMAKE_CURRENT_SOURCE_DIR}/deploy_test.py ${PROJECT_BINARY_DIR}
                                       $<TARGET_FILE:quern_tool> $<TARGET_FILE:quern_sample_cluster_hello> ${part}Test)
  set_tests_properties(deploy.${name} PROPERTIES LABELS integration TIMEOUT 240)
endforeach()
