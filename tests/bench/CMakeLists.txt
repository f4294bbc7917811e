# Tests of the benchmark driver with fake systems, and runs of each workload at a tiny size. A workload checks its own
# result.
foreach(part suite measuring against remote peers rows groups shapes)
  add_test(NAME bench.${part} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${part}_test.py)
  set_tests_properties(bench.${part} PROPERTIES LABELS unit TIMEOUT 120)
endforeach()
if(NOT QUERN_BUILD_BENCH)
  return()
endif()
foreach(program quern_workloads quern_floor)
  add_test(NAME bench.${program} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/workloads_test.py
                                         $<TARGET_FILE:${program}>)
  set_tests_properties(bench.${program} PROPERTIES LABELS unit TIMEOUT 300)
endforeach()
if(TARGET quern_node AND QUERN_BUILD_TLS AND QUERN_BUILD_ZSTD)
  foreach(program quern_remote_workloads quern_remote_floor)
    add_test(NAME bench.${program} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/workloads_test.py
                                           $<TARGET_FILE:${program}>)
  endforeach()
  add_test(NAME bench.allocations COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/allocations_test.py
                                          $<TARGET_FILE:quern_remote_workloads>)
  set_tests_properties(bench.quern_remote_workloads bench.quern_remote_floor bench.allocations
                       PROPERTIES LABELS integration TIMEOUT 300)
endif()
if(TARGET quern_node AND TARGET quern_control_plane_nats)
  add_test(NAME bench.quern_shapes COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/workloads_test.py $<TARGET_FILE:quern_shapes>)
  set_tests_properties(bench.quern_shapes PROPERTIES LABELS integration TIMEOUT 300)
endif()
if(TARGET quern_local_postgres AND TARGET quern_control_plane_nats AND TARGET quern_sqlite_state_store)
  add_test(NAME bench.service COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/service_test.py ${PROJECT_BINARY_DIR})
  set_tests_properties(bench.service PROPERTIES LABELS integration TIMEOUT 400)
endif()
# Runs alone: beside other tests, a worker that lacks CPU time spins, and its instructions would count.
add_test(NAME bench.instructions COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/instructions_test.py
                                         $<TARGET_FILE:quern_workloads>)
set_tests_properties(bench.instructions PROPERTIES LABELS unit TIMEOUT 300 RUN_SERIAL ON)
